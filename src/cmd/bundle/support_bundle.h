/* support_bundle.h - rookery cluster support-bundle. */
#ifndef CMD_SUPPORT_BUNDLE_H
#define CMD_SUPPORT_BUNDLE_H
#include "src/cmd/cmd.h"

int cmd_cluster_support_bundle(const struct cmd_args *); /* the exit status */
#endif
