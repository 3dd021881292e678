#!/usr/bin/env python3
"""privileges.py PORT PASSWORD TOKEN_ID HMAC COMMAND...: what becomes of alice's connections when COMMAND deletes her.

PORT is a SASL_PLAINTEXT listener of a single node. One connection authenticates with her password and one with her token."""
import subprocess
import sys

import logins

logins.HOST = "127.0.0.1"
port, password, token_id, hmac, *command = sys.argv[1:]
credentials = [("alice", password, ""), (token_id, hmac, ",tokenauth=true")]


def connect(user, secret, extensions):
    """Returns the connection and the result of its authentication."""
    line, scram = logins.Line(int(port)), logins.Scram("sha512", user, secret, more=extensions)
    line.handshake("SCRAM-SHA-512")
    response = line.token(scram.first)
    if response[0] == 0:
        response = line.token(scram.proof(response[2]))
    return line, f"error {response[0]}"


lines = [connect(*c)[0] for c in credentials]
print("before:", ", ".join(line.cluster() or "closed" for line in lines), flush=True)
subprocess.run(command, check=True, timeout=30)
print("after:", ", ".join(line.cluster() or "closed" for line in lines))
print("again:", ", ".join(connect(*c)[1] for c in credentials))
