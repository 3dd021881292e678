/* real.h - floating-point numbers as Java prints them. */
#ifndef RK_REAL_H
#define RK_REAL_H

enum { RK_REAL_TEXT = 40 };
/* As Double.toString or Float.toString: "2097152.0", "1.0E8", "NaN". Returns `to` or a literal. */
const char *rk_real_text(double, bool is_float, char to[RK_REAL_TEXT]);
#endif
