/* version.c - the version of the test programs. The installed programs link commit.c, which takes precedence. */
#include "base/version/version.h"

const char rk_version[] = PACKAGE_VERSION;
