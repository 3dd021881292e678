/* encoding.h - warns about configuration text that rookery and Java decode differently. */
#ifndef CMD_ENCODING_H
#define CMD_ENCODING_H
#include "src/config/config.h"

/* Logs a warning for each value of the properties file (NULL: none) with non-ASCII characters in UTF-8, which Java
 * reads as ISO 8859-1, and one for a JAAS file in ISO 8859-1, which Java reads as UTF-8. No value is shown. */
void cmd_encoding_warn(const char *path, const struct conf *);
#endif
