"""What test_rules.py, test_tenant_scale.py and test_secrets.py share."""
import schema

AUTHORIZER = ["super.users=User:ANONYMOUS", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"]
TOPIC, PREFIXED, ALL, ALLOW = 2, 4, 2, 3


def set_configs(c, pairs, broker=""):
    """IncrementalAlterConfigs; None deletes a key. Returns (error code, message)."""
    configs = [dict(name=k, config_operation=int(v is None), value=v) for k, v in pairs.items()]
    r, = schema.ask(c, "incremental_alter_configs", 0, resources=[dict(resource_type=4, resource_name=broker, configs=configs)])["responses"]
    return r["error_code"], r["error_message"]


def add_acls(c, acls):
    """Allows each (principal, resource type, operation, prefix). Returns the set of error codes."""
    creations = [dict(resource_type=kind, resource_name=prefix, resource_pattern_type=PREFIXED, principal=principal, host="*",
                      operation=operation, permission_type=ALLOW) for principal, kind, operation, prefix in acls]
    return {r["error_code"] for r in schema.ask(c, "create_acls", 1, creations=creations)["results"]}
