/* names.h - loggers and levels as operators name them, in the config file and in the broker-loggers API. */
#ifndef RK_LOGGER_NAMES_H
#define RK_LOGGER_NAMES_H
#include "base/logging/logger.h"

struct rk_logger_alias {
	const char *name;
	enum rk_logger logger;
};
/* Every logger's own name and Kafka's names for it. */
extern const struct rk_logger_alias rk_logger_aliases[];
extern const uint32_t rk_logger_alias_count;

const char *rk_level_name(enum rk_level); /* in upper case */

/* These return false for an unknown name. why is then Kafka's message, followed by a suggestion. */
enum { RK_LOGGER_WHY = 512 };
rk_must_use bool rk_logger_find(struct rk_str name, enum rk_logger *, char why[RK_LOGGER_WHY]);
/* Accepts upper and lower case. The logger's name is only for the message. */
rk_must_use bool rk_level_find(struct rk_str logger, struct rk_str name, enum rk_level *, char why[RK_LOGGER_WHY]);
/* Reads logger=LEVEL. */
rk_must_use bool rk_logger_setting(struct rk_str text, enum rk_logger *, enum rk_level *, char why[RK_LOGGER_WHY]);
#endif
