/* relief.h - with rookery.balance.enable, a full log directory gives replicas to another one of the same broker.
 *
 * A directory whose disk is over 80% full gives replicas away, one at a time, and aims for 75%. Each goes to the
 * directory with the most room that is not cordoned, and only if that disk stays at most 75% full. So a move never
 * causes another, and directories on one file system never exchange replicas. Nothing starts during announced
 * maintenance, or beside another move of this broker, such as an operator's.
 *
 * A moved replica keeps its old space for minutes, until its files are deleted and freed. So the amount to move is
 * decided once, and again only after that time. A restart forgets that, which at worst moves more than was needed. */
#ifndef CORE_RELIEF_H
#define CORE_RELIEF_H
#include "src/core/core.h"

enum { CORE_RELIEF_LOOK_MS = 10000 };

void core_relief_init(struct core *);
void core_relief_soon(struct core *); /* the logs are loaded, or a config has changed */
void core_relief_free(struct core *);
#endif
