/* sheet.c - rows in an arena; the table's names, one after the other, each over all rows of its kind. */
#include "base/formats/escape.h"
#include "base/sheet.h"
#include "base/mem.h"

enum { ARENA_MAX = 256 << 20, LABELS_MAX = 5, ROW_MAX = 512, RUN_MAX = 255, NUMBER_MAX = 32, LINE_MAX_BYTES = 16384 };
enum { JMX = RK_JMX, STRIMZI = RK_STRIMZI, CONFLUENT = RK_CONFLUENT, EXPORTER = RK_EXPORTER, KAFKA_UI = RK_KAFKA_UI,
	GRAFANA = RK_GRAFANA, KMINION = RK_KMINION, MINION = RK_MINION, LAG_EXPORTER = RK_LAG_EXPORTER, BURROW = RK_BURROW };
enum is { KIND, GAUGE, COUNTER, SAME };

_Static_assert(LABELS_MAX * 2 * RK_SHEET_LABEL_MAX + 1024 < LINE_MAX_BYTES, "the longest line fits");
_Static_assert(2 * LINE_MAX_BYTES <= RK_SHEET_ROOM_MIN, "a head and a line fit");

struct rk_sheet_row {
	struct rk_sheet_row *next;
	struct rk_str label[]; /* the numbers follow */
};

static const struct kind {
	uint32_t most, count, size;
	const char *labels;
} kinds[] = {
#define ROWS(kind, most, count, labels) { most, count, sizeof(struct rk_##kind##_row), labels },
#include "base/metric.tbl"
};

static const struct name {
	uint8_t is;
	uint16_t sets;
	const char *name, *text; /* SAME: its labels; else its help */
} names[] = {
#define ROWS(kind, most, count, labels) { KIND, 0, NULL, NULL },
#define METRIC(field, type, sets, name, help) { type, sets, name, help },
#define ALSO(sets, name, labels) { SAME, sets, name, labels },
#include "base/metric.tbl"
};

#define WORDS(W) W("jmx", JMX) W("strimzi", STRIMZI) W("confluent", CONFLUENT) W("kafka_exporter", EXPORTER)     \
	W("kafka_ui", KAFKA_UI) W("grafana", GRAFANA) W("kminion", KMINION) W("kafka_minion", MINION)             \
	W("kafka_lag_exporter", LAG_EXPORTER) W("burrow", BURROW) W("usual", RK_NAMES_USUAL) W("all", RK_NAMES_ALL)
#define WORD(word, sets) " " word
const char rk_names_known[] = WORDS(WORD);
#undef WORD

bool
rk_names_read(struct rk_str list, uint32_t *sets)
{
#define WORD(word, sets) { word, sets },
	static const struct {
		const char *word;
		uint32_t sets;
	} words[] = { WORDS(WORD) };

	*sets = RK_JMX;
	for (int32_t at = 0, end; at < list.len; at = end + 1) {
		size_t i = 0;
		for (end = at; end < list.len && list.at[end] != ',';)
			end++;
		while (i < rk_countof(words) && !rk_str_is((struct rk_str){ list.at + at, end - at }, words[i].word))
			i++;
		if (i == rk_countof(words))
			return false;
		*sets |= words[i].sets;
	}
	return true;
}

/* --- filling */

struct rk_sheet *
rk_sheet_new(uint32_t sets)
{
	struct rk_sheet *s = rk_new(struct rk_sheet);

	rk_arena_init(&s->arena, ARENA_MAX);
	rk_out_init(&s->text, &s->arena);
	s->names = sets;
	s->spare = rk_mem_get(ROW_MAX);
	return s;
}

void
rk_sheet_free(struct rk_sheet *s)
{
	if (s == NULL)
		return;
	rk_arena_free(&s->arena);
	rk_mem_put(s->spare);
	rk_mem_put(s);
}

bool
rk_sheet_over(const struct rk_sheet *s)
{
	return s->arena.over || s->text.over;
}

bool
rk_sheet_wants(const struct rk_sheet *s, enum rk_rows of)
{
	uint32_t sets = 0;
	int kind = -1;

	for (size_t i = 0; i < rk_countof(names); i++) {
		kind += names[i].is == KIND;
		sets |= kind == (int)of ? names[i].sets : 0;
	}
	return (sets & s->names) != 0;
}

void
rk_sheet_open(struct rk_sheet *s, enum rk_rows of)
{
	rk_assert(of < RK_ROWS);
	s->rows[of].known = true;
}

/* The rows of a kind lie together, in runs that grow: they are read again for each of their names. */
static struct rk_sheet_row *
place(struct rk_sheet *s, struct rk_sheet_rows *rows, size_t size)
{
	if (rows->room > 0) {
		rows->room--;
		return (struct rk_sheet_row *)(void *)((char *)rows->last + size);
	}
	uint32_t more = (uint32_t)rk_min(rows->count, RUN_MAX);
	struct rk_sheet_row *r = rk_arena_get(&s->arena, more + 1, size);
	rows->room = r == NULL ? 0 : more;
	return r;
}

void *
rk_sheet_add(struct rk_sheet *s, enum rk_rows of, const struct rk_str *label, uint32_t labels)
{
	const struct kind *k = &kinds[of];
	struct rk_sheet_rows *rows = &s->rows[of];
	size_t size = sizeof(struct rk_sheet_row) + labels * sizeof *label + k->size;

	rk_assert(labels == k->count && labels <= LABELS_MAX && size <= ROW_MAX);
	rk_sheet_open(s, of);
	s->work--;
	struct rk_sheet_row *r = rows->count < k->most ? place(s, rows, size) : NULL;
	if (r == NULL) {
		s->left_out++;
		return memset(s->spare, 0, ROW_MAX);
	}
	for (uint32_t i = 0; i < labels; i++)
		r->label[i] = label[i];
	*(rows->count++ == 0 ? &rows->first : &rows->last->next) = r;
	rows->last = r;
	return r->label + labels;
}

bool
rk_sheet_fits(struct rk_str s)
{
	return rk_all_printable(s);
}

struct rk_str
rk_sheet_text(struct rk_sheet *s, struct rk_str text)
{
	char to[2 * RK_SHEET_LABEL_MAX];
	int32_t n = 0;

	text.len = (int32_t)rk_min(text.len, RK_SHEET_LABEL_MAX);
	bool fits = rk_sheet_fits(text);
	for (int32_t i = 0; i < text.len; i++) {
		uint8_t c = (uint8_t)text.at[i];
		if (c == '"' || c == '\\' || c == '\n')
			to[n++] = '\\';
		to[n++] = c == '\n' ? 'n' : fits || (c >= 0x20 && c < 0x7f) ? (char)c : '?';
	}
	return rk_arena_str(&s->arena, (struct rk_str){ to, n });
}

static char *
digits(char *to, uint64_t v)
{
	int n = 1;

	for (uint64_t rest = v; rest >= 10; rest /= 10)
		n++;
	for (int i = n; i-- > 0; v /= 10)
		to[i] = (char)('0' + v % 10);
	return to + n;
}

/* Whole numbers as they are, others to the millionth. */
static char *
number(char *to, double v)
{
	if (v >= 0 && v < 10 && v == (int)v) /* most are */
		return *to = (char)('0' + (int)v), to + 1;
	if (!(v > -1e18 && v < 1e18))
		return to + snprintf(to, NUMBER_MAX, "%.17g", v);
	if (v < 0)
		*to++ = '-', v = -v;
	uint64_t whole = (uint64_t)(int64_t)v, part = (uint64_t)(int64_t)((v - (double)(int64_t)whole) * 1e6 + 0.5);
	to = digits(to, whole + (part == 1000000));
	if (part == 0 || part == 1000000)
		return to;
	char *end = digits(to, 1000000 + part);
	*to = '.';
	while (end[-1] == '0')
		end--;
	return end;
}

struct rk_str
rk_sheet_number(struct rk_sheet *s, int64_t v)
{
	char to[NUMBER_MAX];

	return rk_arena_str(&s->arena, (struct rk_str){ to, (int32_t)(number(to, (double)v) - to) });
}

/* --- printing */

enum { PARTS_MAX = 16, CLUSTER = -1, NOTHING = -2 };

/* The lines of one name. */
struct form {
	const struct name *metric;
	struct rk_str name;
	const char *labels;
	enum rk_rows of;
	uint32_t field, parts;
	struct part {
		char text[32];   /* what stands before the value; of a label's first part: ,key=" */
		uint8_t len;
		int8_t value;    /* of a row's labels, or CLUSTER, or NOTHING */
		bool first, last; /* of its label */
	} part[PARTS_MAX];
};

static void
take_apart(struct form *f)
{
	for (const char *p = f->labels; *p != '\0'; p += *p == ',') {
		struct part *x = &f->part[f->parts];
		rk_assert(f->parts < PARTS_MAX);
		*x = (struct part){ .first = f->parts == 0 || x[-1].last, .value = NOTHING };
		f->parts++;
		if (x->first)
			x->text[x->len++] = ',';
		for (; *p != '\0' && *p != ',' && *p != '$'; p++) {
			rk_assert(x->len + 2u <= sizeof x->text);
			x->text[x->len++] = *p;
			if (*p == '=')
				x->text[x->len++] = '"';
		}
		if (*p == '$') {
			x->value = p[1] == 'c' ? CLUSTER : (int8_t)(p[1] - '1');
			rk_assert(x->value < (int)kinds[f->of].count);
			p += 2;
		}
		x->last = *p == '\0' || *p == ',';
	}
}

static void
form_of(uint32_t at, struct form *f)
{
	int kind = -1, field = -1;

	for (uint32_t i = 0; i <= at; i++) {
		kind += names[i].is == KIND;
		field = names[i].is == KIND ? -1 : field + (names[i].is != SAME);
		if (names[i].is != SAME)
			f->metric = &names[i];
	}
	rk_assert(kind >= 0 && field >= 0);
	f->name = rk_str_of(names[at].name);
	f->labels = names[at].is == SAME && names[at].text != NULL ? names[at].text : kinds[kind].labels;
	f->of = (enum rk_rows)kind;
	f->field = (uint32_t)field;
	f->parts = 0;
	take_apart(f);
}

/* What goes against Prometheus' rules for the names of its type is untyped, as the exporters have it. */
static const char *
type_of(const struct form *f)
{
	if (f->metric->is == COUNTER)
		return rk_str_has_suffix(f->name, rk_lit("_total")) ? "counter" : "untyped";
	return rk_str_has_suffix(f->name, rk_lit("_count")) || rk_str_has_suffix(f->name, rk_lit("_sum"))
	    || strstr(f->labels, "quantile") != NULL ? "untyped"
	    : "gauge";
}

/* Writes up to a part's text past the line's end. */
static char *
line(const struct rk_sheet *s, const struct form *f, const struct rk_sheet_row *r, char *to)
{
	double v = ((const double *)(const void *)(r->label + kinds[f->of].count))[f->field];

	if (v != v)
		return to;
	memcpy(to, f->name.at, (size_t)f->name.len);
	char *labels = to += f->name.len;
	for (const struct part *x = f->part; x < f->part + f->parts; x++) {
		struct rk_str value = x->value >= 0 ? r->label[x->value] : x->value == CLUSTER ? s->cluster : RK_STR_NULL;
		if (value.len <= 0 && x->value != NOTHING && x->first && x->last)
			continue;
		memcpy(to, x->text, sizeof x->text);
		to += x->len;
		if (value.len > 0)
			to = (char *)memcpy(to, value.at, (size_t)value.len) + value.len;
		*to = '"';
		to += x->last;
	}
	if (to > labels)
		*labels = '{', *to++ = '}';
	*to++ = ' ';
	to = number(to, v);
	*to++ = '\n';
	return to;
}

/* True: this name is done. */
static bool
print_name(struct rk_sheet *s, char **to, const char *last)
{
	struct form f;

	form_of(s->name, &f);
	if (!s->rows[f.of].known)
		return true;
	if (!s->headed) {
		*to += snprintf(*to, LINE_MAX_BYTES, "# HELP %s %s\n# TYPE %s %s\n", f.name.at, f.metric->text, f.name.at,
		    type_of(&f));
		s->next = s->rows[f.of].first;
	}
	for (; s->next != NULL && *to <= last; s->next = s->next->next)
		*to = line(s, &f, s->next, *to);
	s->headed = s->next != NULL;
	return !s->headed;
}

size_t
rk_sheet_print(struct rk_sheet *s, char *begin, size_t room)
{
	char *to = begin, *last = begin + room - LINE_MAX_BYTES;

	rk_assert(room >= RK_SHEET_ROOM_MIN);
	if (!s->rows[RK_ROWS_scrape].known) {
		uint32_t left_out = s->left_out;
		rk_sheet_one(s, scrape)->left_out = left_out;
	}
	while (s->name < rk_countof(names) && to <= last)
		s->name += (names[s->name].sets & s->names) == 0 || print_name(s, &to, last);
	while (s->name == rk_countof(names) && s->piece < s->text.count && to < begin + room) {
		const struct rk_piece *p = &s->text.piece[s->piece];
		uint32_t n = (uint32_t)rk_min(p->len - s->piece_at, begin + room - to);
		rk_assert(p->kind == RK_MEM);
		memcpy(to, p->u.mem + s->piece_at, n);
		to += n;
		s->piece_at = s->piece_at + n == p->len ? 0 : s->piece_at + n;
		s->piece += s->piece_at == 0;
	}
	rk_assert(to <= begin + room);
	return (size_t)(to - begin);
}
