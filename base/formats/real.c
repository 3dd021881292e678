/* real.c - see real.h. */
#include "base/formats/real.h"

const char *
rk_real_text(double d, bool is_float, char to[RK_REAL_TEXT])
{
	char digits[40], *e;
	int precision = 1, exponent;
	double size = d < 0 ? -d : d;

	if (d != d || size > 1.7976931348623157e308)
		return d != d ? "NaN" : d > 0 ? "Infinity" : "-Infinity";
	do {
		snprintf(digits, sizeof digits, "%.*e", precision - 1, d);
	} while ((is_float ? strtof(digits, NULL) : strtod(digits, NULL)) != d && precision++ < 17);
	if (size == 0 || (size >= 1e-3 && size < 1e7)) {
		e = strchr(digits, 'e');
		exponent = (int)strtol(e + 1, NULL, 10);
		snprintf(to, RK_REAL_TEXT, "%.*f", (int)rk_max(precision - 1 - exponent, 1), d);
		return to;
	}
	e = strchr(digits, 'e');
	exponent = (int)strtol(e + 1, NULL, 10);
	*e = 0;
	snprintf(to, RK_REAL_TEXT, "%.26s%sE%d", digits, strchr(digits, '.') == NULL ? ".0" : "", exponent);
	return to;
}
