/* health.h - the routes /health/ready and /health/cluster. src/node/health decides their contents. */
#ifndef HOST_HEALTH_H
#define HOST_HEALTH_H
#include "src/host/world.h"

struct evhttp_request;

void host_health_open(struct host_world *); /* lets the node see hung fsyncs and expired certificates */
void host_health_ready(struct host_world *, struct evhttp_request *);
void host_health_cluster(struct host_world *, struct evhttp_request *);
#endif
