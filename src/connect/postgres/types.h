/* types.h - PostgreSQL's types and values, as Debezium maps them to Connect's. These functions are pure. */
#ifndef CONNECT_PG_TYPES_H
#define CONNECT_PG_TYPES_H
#include "src/connect/data/data.h"

/* The enums are in the order of the choices of their keys. */
struct connect_pg_modes {
	enum { CONNECT_PG_PRECISE, CONNECT_PG_AS_DOUBLE, CONNECT_PG_AS_STRING } decimals;
	enum {
		CONNECT_PG_ADAPTIVE, CONNECT_PG_ADAPTIVE_MICROS, CONNECT_PG_CONNECT_TIME, CONNECT_PG_ISO_TIME, CONNECT_PG_MICROS
	} times;
	enum { CONNECT_PG_RAW_BYTES, CONNECT_PG_BASE64, CONNECT_PG_BASE64_URL, CONNECT_PG_HEX } binary;
	bool interval_strings, hstore_maps, includes_unknown;
	struct rk_str placeholder; /* for an unchanged TOASTed value */
	char placeholder_uuid[37]; /* the same in an array of UUIDs */
	bool unknown_strings;      /* a column without an exact mapping has its text, and timetz its offset */
	bool has_money_scale;
	int32_t money_scale; /* money.fraction.digits */
};

/* A column's type, with domains resolved. */
struct connect_pg_type {
	const char *name; /* in pg_type; of the elements if it is an array */
	int32_t modifier; /* for money, the digits that lc_monetary has after the point */
	const char *labels; /* of an enum, with commas; otherwise NULL */
	bool is_array, is_domain;
	const char *declared; /* the name of the column's own type, such as a domain or _int4 */
};

struct connect_pg_codec {
	const struct connect_pg_modes *modes;
	const struct connect_pg_mapping *mapping;
	int32_t modifier;
	const struct connect_schema *schema, *scalar; /* they differ for an array */
};

/* False if Debezium has a mapping for the type and rookery has none. */
bool connect_pg_is_supported(const char *type);
/* False: the type is not supported. A NULL schema: the config leaves the column out. The
 * default is the column's expression, or NULL. */
rk_must_use bool connect_pg_codec_init(struct connect_pg_codec *, const struct connect_pg_modes *,
    struct connect_pg_type, bool optional, const char *default_expression, struct rk_arena *);
/* The text may be null or CONNECT_PG_UNCHANGED. A null in a required column becomes the default or an empty value.
 * False: the text is not of this type. */
rk_must_use bool connect_pg_decode(const struct connect_pg_codec *, struct rk_str text, struct rk_arena *,
    struct connect_value *);
/* Whether the schema has no counterpart for the value, an item or an array's bounds. Such values become nulls. */
bool connect_pg_is_lossy(const struct connect_pg_codec *, struct rk_str text);
/* Pairs of a string and a value, in the order of a Java HashMap: by bucket, and then as they were added. */
struct connect_value *connect_pg_in_hash_order(const struct connect_value *items, uint32_t pairs, struct rk_arena *);
/* What stands for an unchanged TOASTed value; null if Debezium has no placeholder for the type. */
struct connect_value connect_pg_placeholder(const struct connect_pg_codec *, struct rk_arena *);
/* Bytes as binary.handling.mode has them. */
struct connect_value connect_pg_binary(const struct connect_pg_modes *, struct rk_str bytes, struct rk_arena *);

/* --- dates and times in the forms of DateStyle=ISO and IntervalStyle=iso_8601 */

struct connect_pg_moment {
	int64_t days;   /* since 1970 */
	int64_t day_us; /* in UTC if the text has a zone, and then possibly outside the day */
	int infinity;   /* 1, -1 or 0 */
};
/* A date, a time or both, with an optional zone. */
rk_must_use bool connect_pg_moment_parse(struct rk_str, struct connect_pg_moment *);
struct connect_pg_interval {
	int64_t years, months, days, hours, minutes, micros;
};
rk_must_use bool connect_pg_interval_parse(struct rk_str, struct connect_pg_interval *);
/* HH:MM:SS, and at least so many digits of the fraction. */
void connect_pg_put_time(struct connect_buffer *, int64_t day_us, int32_t digits);
/* Debezium's numbers for infinite dates, and for infinite timestamps in milliseconds. */
enum { CONNECT_PG_LAST_DAY = 2146033979, CONNECT_PG_FIRST_DAY = -2147472691 };
#define CONNECT_PG_LAST_MS INT64_C(9223372036825200000)
#define CONNECT_PG_FIRST_MS INT64_C(-9223372036832400000)
#define CONNECT_PG_DAY_US INT64_C(86400000000)
#endif
