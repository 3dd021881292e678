"""The web console runs only a few requests for all ACLs, users or quotas at a time. Needs no browser.

The node advertises a socket of this test, which never responds. A console request is therefore in progress from the
moment that its connection arrives there until the test closes that connection.
"""
import http.client
import json
import select
import socket

SILENT, HTTP, LISTS_MAX = 9099, 9644, 4
LISTS = ["DescribeAcls", "DescribeUserScramCredentials", "DescribeClientQuotas", "DescribeMirrors", "DescribeTiering"]


def send(silent, what):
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


def test_lists(namespace, start_node, check):
    silent = socket.create_server(("127.0.0.1", SILENT))
    node = start_node(f"advertised.listeners=PLAINTEXT://127.0.0.1:{SILENT}", f"rookery.http.listeners=127.0.0.1:{HTTP}",
                      "rookery.page.listener=PLAINTEXT")
    for when in "at first", "after earlier lists failed":
        held = [send(silent, LISTS[i % len(LISTS)]) for i in range(LISTS_MAX)]
        check(f"{when}, {LISTS_MAX} lists are forwarded", all(forwarded for _, forwarded in held))
        for api in LISTS:
            status, error = finish(*send(silent, api))
            check(f"{when}, a further {api} is refused", status == 503 and "Too many" in error, error)
        held.append(send(silent, "ListGroups"))
        check(f"{when}, other requests are still forwarded", held[-1][1] is not None)
        statuses = {finish(*request)[0] for request in held}
        check(f"{when}, the forwarded requests fail with their connections", statuses == {502}, str(statuses))
    send(silent, LISTS[0])
    check("the node stops cleanly with a list in progress", node.stop() == 0 and "Sanitizer" not in node.words())
