/* size.h - byte counts with a unit, such as 50M. */
#ifndef CMD_SIZE_H
#define CMD_SIZE_H
#include "base/str.h"

/* Parses an integer, or a non-negative decimal number and a unit: K, M, G and T are powers of 1000, and Ki, Mi, Gi and
 * Ti powers of 1024. A B may follow, and case does not matter. Returns NULL, or a literal that says what is wrong. */
rk_must_use const char *cmd_size_parse(const char *text, int64_t *bytes);
#endif
