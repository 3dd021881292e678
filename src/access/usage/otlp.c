/* otlp.c - see otlp.h. The fields that count, by their numbers:
 *
 *	MetricsData      1 ResourceMetrics
 *	ResourceMetrics  1 Resource { 1 KeyValue }, 2 ScopeMetrics { 2 Metric }
 *	Metric           1 name, 5 Gauge { 1 point }, 7 Sum { 1 point, 2 temporality (1: delta), 3 monotonic }
 *	point            4 double, 6 signed 64 bits, 7 KeyValue
 *	KeyValue         1 key, 2 { 1 text, 2 true or false, 3 whole number }
 *
 * Fields may come in any order, so a message is walked once for each thing that is wanted of it. */
#include "src/access/usage/otlp.h"

enum wire { VARINT, FIXED64, BYTES, FIXED32 = 5 };

/* Visits to fields are limited to two for three bytes, or this many. Real metrics need fewer, and padding more. */
enum { VISITS_MIN = 1 << 19 };

struct reader {
	otlp_told *told;
	void *arg;
	struct otlp_point point;
	int64_t visits_left;
	bool bad; /* sticky */
};
struct field {
	uint64_t number;
	struct rk_str bytes;
};

static struct rk_str
take(struct reader *r, struct rk_str *rest, uint64_t len)
{
	r->bad |= len > (uint64_t)rest->len;
	struct rk_str s = { rest->at, r->bad ? 0 : (int32_t)len };

	rest->at += s.len;
	rest->len -= s.len;
	return s;
}

static uint64_t
varint(struct reader *r, struct rk_str *rest)
{
	uint64_t n = 0;

	for (int shift = 0; shift < 64 && take(r, rest, 1).len == 1; shift += 7) {
		n |= (uint64_t)(rest->at[-1] & 0x7f) << shift;
		if ((rest->at[-1] & 0x80) == 0)
			return n;
	}
	r->bad = true;
	return 0;
}

/* The next field of that number and kind; false: there is none any more. */
static bool
next(struct reader *r, struct rk_str *rest, uint64_t number, enum wire kind, struct field *f)
{
	while (rest->len > 0 && !r->bad) {
		uint64_t tag = varint(r, rest), is = tag & 7;
		r->bad |= --r->visits_left < 0;
		r->bad |= tag >> 3 == 0 || (is != VARINT && is != FIXED64 && is != BYTES && is != FIXED32);
		f->number = is == VARINT || is == BYTES ? varint(r, rest) : 0;
		f->bytes = take(r, rest, is == BYTES ? f->number : is == FIXED64 ? 8 : is == FIXED32 ? 4 : 0);
		if (is == FIXED64 && !r->bad)
			f->number = __builtin_bswap64(rk_get64(f->bytes.at));
		if (tag == (number << 3 | kind))
			return !r->bad;
	}
	return false;
}

/* Of one that stands once: the last counts. *f is empty when there is none. */
static bool
last(struct reader *r, struct rk_str message, uint64_t number, enum wire kind, struct field *f)
{
	bool any = false;

	*f = (struct field){ .bytes = rk_lit("") };
	for (struct field one; next(r, &message, number, kind, &one); any = true)
		*f = one;
	return any;
}

static void
labels(struct reader *r, struct rk_str message, uint64_t number)
{
	struct otlp_point *p = &r->point;

	for (struct field pair, key, value, f; next(r, &message, number, BYTES, &pair);) {
		struct otlp_label l = { .text = RK_STR_NULL };
		(void)last(r, pair.bytes, 1, BYTES, &key);
		(void)last(r, pair.bytes, 2, BYTES, &value);
		if (last(r, value.bytes, 1, BYTES, &f))
			l.text = f.bytes;
		else if (last(r, value.bytes, 2, VARINT, &f))
			l.text = f.number != 0 ? rk_lit("true") : rk_lit("false");
		else if (last(r, value.bytes, 3, VARINT, &f))
			l.number = (int64_t)f.number;
		else
			continue;
		l.key = key.bytes;
		if (p->labels < OTLP_LABELS)
			p->label[p->labels++] = l;
	}
}

static void
points(struct reader *r, struct rk_str data)
{
	struct otlp_point *p = &r->point;
	uint32_t common = p->labels;

	for (struct field point, f; next(r, &data, 1, BYTES, &point); p->labels = common) {
		labels(r, point.bytes, 7);
		if (last(r, point.bytes, 4, FIXED64, &f))
			memcpy(&p->value, &f.number, sizeof p->value);
		else if (last(r, point.bytes, 6, FIXED64, &f))
			p->value = (double)(int64_t)f.number;
		else
			continue;
		if (r->told != NULL && !r->bad)
			r->told(r->arg, p);
	}
}

static void
metric(struct reader *r, struct rk_str message)
{
	struct otlp_point *p = &r->point;
	struct field data, f;

	(void)last(r, message, 1, BYTES, &f);
	p->name = f.bytes;
	bool sum = last(r, message, 7, BYTES, &data);
	if (!sum)
		(void)last(r, message, 5, BYTES, &data);
	p->delta = sum && last(r, data.bytes, 2, VARINT, &f) && f.number == 1;
	p->grows = sum && last(r, data.bytes, 3, VARINT, &f) && f.number != 0;
	points(r, data.bytes);
}

bool
access_otlp_read(struct rk_str all, otlp_told *told, void *arg)
{
	struct reader r = { .told = told, .arg = arg, .visits_left = rk_max(all.len / 3 * 2, VISITS_MIN) };

	for (struct field of, resource, scope, one; next(&r, &all, 1, BYTES, &of); r.point.labels = 0) {
		(void)last(&r, of.bytes, 1, BYTES, &resource);
		labels(&r, resource.bytes, 1);
		while (next(&r, &of.bytes, 2, BYTES, &scope))
			while (next(&r, &scope.bytes, 2, BYTES, &one))
				metric(&r, one.bytes);
	}
	return !r.bad;
}
