/* metric_text.c - looks up the rows of base/formats/metric_text.tbl. */
#include "base/formats/metric_text.h"

static const struct {
	const char *name, *header;
} metrics[] = {
#define SECTION(title, text)
#define TEXT(name, type, labels, help) { name, "# HELP " name " " help "\n# TYPE " name " " #type "\n" },
#include "base/formats/metric_text.tbl"
};

const char *
rk_metric_header(const char *name)
{
	size_t i = 0;

	while (i < rk_countof(metrics) && strcmp(metrics[i].name, name) != 0)
		i++;
	rk_assert(i < rk_countof(metrics));
	return metrics[i].header;
}
