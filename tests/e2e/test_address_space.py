"""A node runs under ulimit -v, and its metadata image grows there."""
import re
import resource
from pathlib import Path

from cluster import ROOKERY
from command import count, tool
from node import Node
from rules_lib import AUTHORIZER

MIB = 1 << 20


def mapped_mib(node):
    ranges = re.findall(r"^(\w+)-(\w+) .*memfd:metadata-image", Path(f"/proc/{node.server.pid}/maps").read_text(), re.M)
    return sum(int(end, 16) - int(start, 16) for start, end in ranges) // MIB


def test_limit(scratch, port, check):
    def start(what):
        check.equal(what, (node.start(address_space=512 * MIB), re.findall(".*(?:damaged|ERROR|FATAL).*", node.words())), (True, []))

    def has_acls(what):
        check.equal(what, tool(node, "acls --list").out.count("principal=User:"), 800)

    node = Node(ROOKERY, scratch, port, "\n".join(AUTHORIZER))
    assert node.format()[0] == 0
    image = Path(node.data, "__cluster_metadata-0/image/data.mdb")
    start("a new node starts in 512 MiB of address space")
    tool(node, "topics --create --topic t").require()
    tool(node, "console-producer --topic t", input="hello\n").require()
    first = mapped_mib(node)

    for request in range(4):  # 800 ACLs with principals of 30 KB
        tool(node, "acls --add --operation Read", *(f"--allow-principal=User:{request}-{i}-{'0' * 30000}" for i in range(20)),
             *(f"--topic=t{i}" for i in range(10))).require()
    has_acls("the metadata grows by 24 MB")
    check("the map has grown with it", mapped_mib(node) > first)

    node.kill()
    start("the image is rebuilt under the limit after a crash")
    has_acls("it has everything")
    node.stop()

    check("the saved image is larger than the first map", image.stat().st_size // MIB > first)
    start("the saved image opens under the limit")
    has_acls("it has everything too")
    check.equal("records are served", tool(node, "console-consumer --topic t --from-beginning --max-messages 1").out, "hello\n")
    node.stop()

    # The limit rises until the node gets as far as mapping the image.
    before = image.read_bytes()
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    for mib in range(16, 513, 8):
        if node.start(address_space=mib * MIB) or node.said("metadata image"):
            break
        node.kill()
    check.equal("too low a limit is named as the cause",
                (node.status(), count("image .* cannot be opened.*ulimit -v", node.words()), node.said("is damaged")), (1, 1, None))
    check("and the image is left alone", image.read_bytes() == before)
