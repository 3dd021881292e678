/* metric_text.h - the help texts and types of the metrics in base/formats/metric_text.tbl. */
#ifndef RK_METRIC_TEXT_H
#define RK_METRIC_TEXT_H

/* The metric's HELP and TYPE lines, as a constant. The name must be in the table, so that no metric is missing from
 * the manual. */
const char *rk_metric_header(const char *name);
#endif
