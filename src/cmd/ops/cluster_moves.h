/* cluster_moves.h - rookery cluster moves: shows, pauses and resumes the moves that the cluster makes by itself. */
#ifndef CMD_CLUSTER_MOVES_H
#define CMD_CLUSTER_MOVES_H
#include "src/cmd/cmd.h"

int cmd_cluster_moves(const struct cmd_args *); /* the exit status */
#endif
