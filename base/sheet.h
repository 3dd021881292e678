/* sheet.h - the numbers of one scrape, and Prometheus' text of them.
 *
 * Whoever knows something copies it into a row of the sheet; base/metric.tbl says which kinds of rows there are, and
 * which lines each number makes. Both filling and printing go on in pieces, with others' turns between them. A sheet
 * points at nothing of the node's, so that anything may happen meanwhile; its numbers are of moments some
 * milliseconds apart. Its memory is bounded by the table. No clock, no I/O. */
#ifndef RK_SHEET_H
#define RK_SHEET_H
#include "base/out.h"

#define RK_NONE __builtin_nan("") /* a number that is not known makes no line; sums with it are not known either */

/* Whose names a scrape wants. */
enum rk_names {
	RK_JMX = 1, RK_STRIMZI = 2, RK_CONFLUENT = 4, RK_EXPORTER = 8, RK_KAFKA_UI = 16, RK_GRAFANA = 32, RK_KMINION = 64,
	RK_MINION = 128, RK_LAG_EXPORTER = 256, RK_BURROW = 512,
	RK_NAMES_USUAL = 31, RK_NAMES_ALL = 1023,
};
/* Words with commas between them; RK_JMX is always among the sets. False: one of them is none of rk_names_known. */
rk_must_use bool rk_names_read(struct rk_str, uint32_t *names);
extern const char rk_names_known[];

#define ROWS(kind, most, count, labels) struct rk_##kind##_row {
#define METRIC(field, type, sets, name, help) double field;
#define END };
#include "base/metric.tbl"
enum rk_rows {
#define ROWS(kind, most, count, labels) RK_ROWS_##kind,
#include "base/metric.tbl"
	RK_ROWS
};

enum { RK_SHEET_LABEL_MAX = 1024, RK_SHEET_ROOM_MIN = 32768 };

struct rk_sheet {
	struct rk_arena arena;
	uint32_t names;
	struct rk_str cluster; /* a label */
	struct rk_out text;    /* whole lines of what the table does not have; they come last */
	/* filling */
	uint32_t step;         /* the node's */
	void *walk;            /* that step's own, in the arena; NULL when it begins */
	int32_t work;          /* what may still be done in this turn, in rows of about 200 ns */
	/* sheet.c's */
	struct rk_sheet_rows {
		struct rk_sheet_row *first, *last;
		uint32_t count, room; /* room: for so many behind the last */
		bool known;
	} rows[RK_ROWS];
	struct rk_sheet_row *next;
	struct rk_sheet_row *spare;
	uint32_t left_out, name, piece, piece_at;
	bool headed;
};

struct rk_sheet *rk_sheet_new(uint32_t names);
void rk_sheet_free(struct rk_sheet *); /* NULL is harmless */
bool rk_sheet_over(const struct rk_sheet *); /* memory ran short: it is not to be printed */

/* Whether any of the wanted names is of that kind: else nobody needs to fill its rows. */
bool rk_sheet_wants(const struct rk_sheet *, enum rk_rows);
/* This node knows of that kind: the names are declared although there may be no row. */
void rk_sheet_open(struct rk_sheet *, enum rk_rows);
/* Another row, zeroed, valid as long as the sheet; never NULL: one too many is counted and not printed. The labels are
 * literals, or of the two functions below; no two rows of a kind may have the same. */
void *rk_sheet_add(struct rk_sheet *, enum rk_rows, const struct rk_str *label, uint32_t labels);
#define rk_sheet_one(s, kind) ((struct rk_##kind##_row *)rk_sheet_add(s, RK_ROWS_##kind, NULL, 0))
#define rk_sheet_row(s, kind, ...)                                                                 \
	((struct rk_##kind##_row *)rk_sheet_add(s, RK_ROWS_##kind, (const struct rk_str[]){ __VA_ARGS__ }, \
	    sizeof((const struct rk_str[]){ __VA_ARGS__ }) / sizeof(struct rk_str)))
/* Any bytes as a label. It is cut at RK_SHEET_LABEL_MAX; of one that does not fit, all but ASCII's letters are '?'. */
struct rk_str rk_sheet_text(struct rk_sheet *, struct rk_str);
struct rk_str rk_sheet_number(struct rk_sheet *, int64_t);
bool rk_sheet_fits(struct rk_str); /* it is UTF-8, without control characters */

/* The next piece of the text; room is at least RK_SHEET_ROOM_MIN. Returns its bytes; 0: there is no more. */
size_t rk_sheet_print(struct rk_sheet *, char *to, size_t room);
#endif
