"""The checks of tests/e2e/console-limits. Arguments: the program, the scratch directory.

The node advertises a socket of this test, which never responds. A console request is therefore in progress from the
moment that its connection arrives there until the test closes that connection.
"""
import http.client
import json
import select
import socket
import sys

from node import Node, Report

PORT, SILENT, HTTP, LISTS_MAX = 9092, 9099, 9644, 4
LISTS = ["DescribeAcls", "DescribeUserScramCredentials", "DescribeClientQuotas", "DescribeMirrors", "DescribeTiering"]
report = Report("console-limits")
silent = socket.create_server(("127.0.0.1", SILENT))


def send(what):
    """Returns the HTTP connection, and the node's connection to the broker, or None if the node responded first."""
    client = http.client.HTTPConnection("127.0.0.1", HTTP, timeout=60)
    client.request("POST", "/ask/" + what, json.dumps({"request": {}}), {"Content-Type": "application/json"})
    readable = select.select([silent, client.sock], [], [], 60)[0]
    return client, silent.accept()[0] if silent in readable else None


def finish(client, forwarded):
    """Returns the status and the error text."""
    if forwarded:
        forwarded.close()
    response = client.getresponse()
    result = response.status, json.load(response).get("error", "")
    client.close()
    return result


node = Node(sys.argv[1], sys.argv[2] + "/node", PORT, f"""advertised.listeners=PLAINTEXT://127.0.0.1:{SILENT}
rookery.http.listeners=127.0.0.1:{HTTP}
rookery.page.listener=PLAINTEXT""")
assert node.format()[0] == 0 and node.start(), node.words()
for when in "at first", "after earlier lists failed":
    held = [send(LISTS[i % len(LISTS)]) for i in range(LISTS_MAX)]
    report.check(f"{when}, {LISTS_MAX} lists are forwarded", all(forwarded for _, forwarded in held))
    for api in LISTS:
        status, error = finish(*send(api))
        report.check(f"{when}, a further {api} is refused", status == 503 and "Too many" in error, error)
    held.append(send("ListGroups"))
    report.check(f"{when}, other requests are still forwarded", held[-1][1] is not None)
    statuses = {finish(*request)[0] for request in held}
    report.check(f"{when}, the forwarded requests fail with their connections", statuses == {502}, str(statuses))
send(LISTS[0])
report.check("the node stops cleanly with a list in progress", node.stop() == 0 and "Sanitizer" not in node.words())
