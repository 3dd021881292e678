/* table.c - collects cells, then prints them. */
#include <ctype.h>
#include "src/cmd/table.h"

void
cmd_table_begin(struct cmd_table *t, struct rk_arena *a, const char *const *names)
{
	*t = (struct cmd_table){.arena = a};
	for (; *names != NULL; names++, t->columns++)
		*(const char **)rk_mem_room((void **)&t->cell, t->cells++, &t->cap, sizeof *t->cell) = *names;
}

void
cmd_table_key(struct cmd_table *t)
{
	const char *name = t->cell[t->cells % t->columns];
	char key[80];
	int32_t len = 0;

	if (t->cells % t->columns == 0) {
		if (t->cells > t->columns)
			cmd_out_end();
		cmd_out_object(NULL);
	}
	rk_assert(2 * strlen(name) <= sizeof key);
	for (const char *p = name; *p != '\0'; p++) {
		if (p > name && (isupper((unsigned char)*p) || *p == '('))
			key[len++] = '_';
		if (isalnum((unsigned char)*p))
			key[len++] = (char)tolower((unsigned char)*p);
	}
	cmd_out_key((struct rk_str){key, len});
	t->cells++;
}

void
cmd_table_put(struct cmd_table *t, const char *fmt, ...)
{
	va_list ap, again;
	char *text;

	va_start(ap, fmt);
	va_copy(again, ap);
	int len = vsnprintf(NULL, 0, fmt, ap);
	text = rk_arena_get(t->arena, (size_t)len + 1, 1);
	if (text != NULL)
		vsnprintf(text, (size_t)len + 1, fmt, again);
	va_end(again);
	va_end(ap);
	if (cmd_out_json()) {
		cmd_table_key(t);
		cmd_out_text(NULL, text);
		return;
	}
	*(const char **)rk_mem_room((void **)&t->cell, t->cells++, &t->cap, sizeof *t->cell) = text == NULL ? "" : text;
}

void
cmd_table_number(struct cmd_table *t, int64_t n, const char *otherwise)
{
	if (cmd_out_json()) {
		cmd_table_key(t);
		cmd_out_known(NULL, n);
	} else if (n < 0 && otherwise != NULL) {
		cmd_table_put(t, "%s", otherwise);
	} else {
		cmd_table_put(t, "%" PRId64, n);
	}
}

static void
print_text(const struct cmd_table *t)
{
	size_t *width = rk_mem_get((t->columns + 1) * sizeof *width);

	for (uint32_t i = 0; i < t->cells; i++)
		width[i % t->columns] =
		    (size_t)rk_max((int64_t)width[i % t->columns], (int64_t)strlen(t->cell[i]));
	for (uint32_t i = 0; i < t->cells; i++)
		printf("%-*s\t%s", (int)width[i % t->columns], t->cell[i],
		    (i + 1) % t->columns == 0 ? "\n" : "");
	rk_mem_put(width);
}

void
cmd_table_print(struct cmd_table *t)
{
	rk_assert(t->cells % t->columns == 0);
	if (!cmd_out_json())
		print_text(t);
	else if (t->cells > t->columns)
		cmd_out_end();
	rk_mem_put(t->cell);
	t->cell = NULL;
}
