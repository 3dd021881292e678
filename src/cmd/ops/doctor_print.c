/* doctor_print.c - prints the doctor's findings and their steps, as text or as one JSON object per line. */
#include <unistd.h>
#include "src/cmd/ops/doctor.h"

enum { SHOWN = 20 }; /* findings of one check on a terminal */

/* Names come from clients, so none may move the cursor or begin a line that reads as a fix. The caller frees it. */
static char *rk_format(1, 0)
safe_vformat(const char *fmt, va_list ap)
{
	char *text;

	rk_assert(vasprintf(&text, fmt, ap) >= 0);
	rk_mask_unprintable(text);
	return text;
}

#define FORMAT(text, fmt)                     \
	do {                                  \
		va_list ap;                   \
		va_start(ap, fmt);            \
		text = safe_vformat(fmt, ap); \
		va_end(ap);                   \
	} while (0)

static char *rk_format(1, 2)
safe_format(const char *fmt, ...)
{
	char *text;

	FORMAT(text, fmt);
	return text;
}

void
cmd_doctor_flush(struct cmd_doctor *d)
{
	if (d->line.depth > 0) {
		while (d->line.depth > 0)
			rk_json_end(&d->line);
		fputc('\n', d->out);
	}
	fflush(d->out);
}

static void
begin_object(struct cmd_doctor *d, const char *type, const char *text)
{
	cmd_doctor_flush(d);
	d->line = (struct rk_json_writer){.file = d->out};
	rk_json_object(&d->line, NULL);
	rk_json_add_text(&d->line, "type", type);
	rk_json_add_text(&d->line, "check", d->check);
	rk_json_add_text(&d->line, "text", text);
}

void
cmd_doctor_found(struct cmd_doctor *d, const char *fmt, ...)
{
	char *text;

	d->found++;
	d->in_note = false;
	d->hushed = ++d->of_check > SHOWN && !d->json && d->out == stdout && isatty(STDOUT_FILENO);
	if (d->hushed)
		return;
	FORMAT(text, fmt);
	if (d->json) {
		begin_object(d, "finding", text);
		rk_json_add_text(&d->line, "severity", d->critical ? "critical" : "warning");
		rk_json_array(&d->line, "steps");
	} else {
		fprintf(d->out, "%s: %s\n", d->check, text);
	}
	free(text);
}

/* host and price may be NULL. */
static void
put_step(struct cmd_doctor *d, const char *kind, const char *host, const char *text, const char *price)
{
	if (d->hushed && !d->in_note)
		return;
	if (!d->json) {
		fprintf(d->in_note ? d->notes : d->out, "  %s%s%s: %s%s%s\n", kind, host == NULL ? "" : " ",
		    host == NULL ? "" : host, text, price == NULL ? "" : "  # ", price == NULL ? "" : price);
		return;
	}
	rk_assert(d->line.depth == 2);
	rk_json_object(&d->line, NULL);
	rk_json_add_text(&d->line, "kind", kind);
	if (host != NULL)
		rk_json_add_text(&d->line, "host", host);
	rk_json_add_text(&d->line, "text", text);
	if (price != NULL)
		rk_json_add_text(&d->line, "price", price);
	rk_json_end(&d->line);
}

/* Frees the arguments of the command. */
static void
put_command(struct cmd_doctor *d, const char *kind, char *arguments, const char *price)
{
	char *command = safe_format("rookery %s %s", arguments, d->connect);

	put_step(d, kind, NULL, command, price);
	free(command);
	free(arguments);
}

void
cmd_doctor_mend(struct cmd_doctor *d, const char *fmt, ...)
{
	char *arguments;

	FORMAT(arguments, fmt);
	put_command(d, "fix", arguments, NULL);
}

void
cmd_doctor_or(struct cmd_doctor *d, const char *price, const char *fmt, ...)
{
	char *arguments;

	FORMAT(arguments, fmt);
	put_command(d, "or", arguments, price);
}

void
cmd_doctor_on(struct cmd_doctor *d, struct rk_str host, const char *fmt, ...)
{
	char *where = host.len > 0 ? safe_format("%.*s", host.len, host.at) : safe_format("its host"), *text;

	FORMAT(text, fmt);
	put_step(d, "on", where, text, NULL);
	free(where);
	free(text);
}

/* Frees the text. */
static void
put_remark(struct cmd_doctor *d, const char *type, const char *prefix, char *text)
{
	if (d->json)
		begin_object(d, type, text);
	cmd_doctor_flush(d);
	if (!d->json)
		fprintf(d->notes, "%s: %s: %s\n", prefix, d->check, text);
	free(text);
}

void
cmd_doctor_unseen(struct cmd_doctor *d, const char *fmt, ...)
{
	char *text;

	FORMAT(text, fmt);
	put_remark(d, "not_checked", "not looked at", text);
}

void
cmd_doctor_note(struct cmd_doctor *d, const char *fmt, ...)
{
	char *text;

	FORMAT(text, fmt);
	put_remark(d, "note", "note", text);
}

void
cmd_doctor_note_with_steps(struct cmd_doctor *d, const char *fmt, ...)
{
	char *text;

	FORMAT(text, fmt);
	d->in_note = true;
	if (!d->json) {
		put_remark(d, "note", "note", text);
		return;
	}
	begin_object(d, "note", text);
	rk_json_array(&d->line, "steps");
	free(text);
}

void
cmd_doctor_end_check(struct cmd_doctor *d)
{
	if (d->hushed)
		fprintf(d->out, "%s: and %u more; redirect the output to a file or pipe to see all\n", d->check,
		    d->of_check - SHOWN);
	d->hushed = false;
	d->of_check = 0;
	cmd_doctor_flush(d);
}

bool
cmd_doctor_once(struct cmd_doctor *d, const char *fmt, ...)
{
	char *key;

	FORMAT(key, fmt);
	bool first = cmd_props_get(&d->reported, key) == NULL;
	cmd_props_set(&d->reported, key, "");
	free(key);
	return first;
}
