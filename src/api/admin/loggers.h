/* loggers.h - IncrementalAlterConfigs for BROKER_LOGGER resources, which change the node that receives the request. */
#ifndef API_LOGGERS_H
#define API_LOGGERS_H
#include "src/api/api.h"

/* Applies the valid level changes of an IncrementalAlterConfigs request. True: the request has no other resources, and
 * its response is complete, even without a controller. False: the request goes on to the active controller, which
 * validates its loggers in the same way and changes no level. */
bool api_alter_loggers(struct api_call *);
/* Overwrites the BROKER_LOGGER entries of a complete response with the results that api_alter_loggers had. */
void api_restore_logger_results(struct api_call *);
#endif
