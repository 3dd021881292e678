/* collect.h - tenants and their usage, collected from all brokers with DescribeTenants. */
#ifndef CMD_TENANT_COLLECT_H
#define CMD_TENANT_COLLECT_H
#include "protocol/gen/describe_tenants.h"
#include "src/cmd/client/client.h"
#include "src/tenant/tenant.h"

/* Everything lives in the client's arena. */
struct cmd_tenants {
	struct kp_describe_tenants_res all; /* by name: the source's definitions, and the sums of all brokers */
	int32_t source;                     /* the first broker that responded */
	struct cmd_tenants_failure {
		int32_t broker;
		enum rk_err err; /* RK_UNSUPPORTED_VERSION: it ignores tenants */
		const char *why;
	} *failures;
	uint32_t failure_count;
};

/* A null name means all. False: no broker has described them, and the client has the reason. */
rk_must_use bool cmd_tenants_collect(struct cmd_tenants *, struct cmd_client *, struct rk_str name);
int64_t cmd_tenant_limit(const struct kp_describe_tenants_res_tenants *, enum tenant_limit); /* -1: none */
#endif
