"""What test_rules.py, test_tenant_scale.py and test_secrets.py share."""
import struct

from raw import string

AUTHORIZER = ["super.users=User:ANONYMOUS", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"]
TOPIC, PREFIXED, ALL, ALLOW = 2, 4, 2, 3


def set_configs(c, pairs, broker=""):
    """IncrementalAlterConfigs; None deletes a key. Returns (error code, message)."""
    body = struct.pack(">ib", 1, 4) + string(broker) + struct.pack(">i", len(pairs))
    body += b"".join(string(k) + (b"\1\xff\xff" if v is None else b"\0" + string(v)) for k, v in pairs.items())
    r = c.call(44, 0, body + b"\0")
    return r.take("iih")[2], r.string()


def add_acls(c, acls):
    """Allows each (principal, resource type, operation, prefix). Returns the set of error codes."""
    r = c.call(30, 1, struct.pack(">i", len(acls)) + b"".join(
        bytes([kind]) + string(prefix) + bytes([PREFIXED]) + string(principal) + string("*") + bytes([operation, ALLOW])
        for principal, kind, operation, prefix in acls))
    return {(r.take("h"), r.string())[0] for _ in range(r.take("ii")[1])}
