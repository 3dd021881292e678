"""Dynamic configs add and remove listeners of a running broker, and `server -t` works beside it."""
import socket

from command import count, rookery, tool
from waiting import until

BROKER = "configs --alter --entity-type brokers --entity-name 1"


def accepts(port):
    with socket.socket() as s:
        return s.connect_ex(("127.0.0.1", port)) == 0


def test_dynamic_listeners(start_node, port, check):
    def change(*more, also=""):
        listeners = f"PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{port + 1}" + "".join(f",{x}" for x in more)
        return tool(node, f"{BROKER} --add-config", f"listeners=[{listeners}],{protocols}{also}")

    def endpoint(port):
        return " ".join(rookery(f"cluster list-endpoints --bootstrap-server 127.0.0.1:{port}").out.split()[7:9])

    def doctor():
        return tool(node, "cluster doctor --only problems --sample 0").text

    node = start_node()
    protocols = "listener.security.protocol.map=[PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,A:PLAINTEXT,B:SASL_PLAINTEXT]"
    a, b, taken = port + 2, port + 3, port + 4
    blocker = socket.create_server(("127.0.0.1", taken))
    first, second = f"A://127.0.0.1:{a}", f"B://127.0.0.1:{b}"
    check.says("a port in use is refused", change(f"A://127.0.0.1:{taken}"), 1, "another process is using the port")
    check.says("so is SASL that cannot work", change(second), 1, "GSSAPI")
    check.equal("and nothing is stored", count("listeners=", tool(node, "configs --describe --entity-type brokers --entity-name 1").out), 0)

    login = "org.apache.kafka.common.security.plain.PlainLoginModule required"
    check.says("two listeners are added", change(first, second, also=",listener.name.b.sasl.enabled.mechanisms=PLAIN,"
               f'listener.name.b.plain.sasl.jaas.config=[{login} user_u="p";],listener.name.a.advertised.listeners=A://localhost:{a}'), 0)
    check.eventually("one is advertised under its own name", lambda: endpoint(a), f"localhost {a}")
    with open("client", "w") as f:
        f.write(f'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={login} username="u" password="p";\n')
    sasl = f"--bootstrap-server 127.0.0.1:{b} --command-config client"
    check.says("a client authenticates on the other", rookery(f"topics --create --topic t {sasl}"), 0)
    check.says("but none without a password", rookery(f"topics --list --bootstrap-server 127.0.0.1:{b}"), 1)
    check.says("a port cannot change", change(f"A://127.0.0.1:{port + 5}", second), 1, "existing listener ListenerName(A)")

    with socket.create_connection(("127.0.0.1", a), 60) as old:
        assert endpoint(a)  # the node has accepted the older connection too
        check.says("a listener is removed", change(second), 0)
        check.equal("its connections are closed", old.recv(1), b"")
    check("and so is its port", not accepts(a))
    check.says("the other one stays", rookery(f"topics --list {sasl}"), 0, "t")
    check.says("it can come back", change(first, second), 0)
    check.eventually("and is advertised again", lambda: endpoint(a), f"localhost {a}")

    check.says("-t accepts the ports of the running node", rookery("server -t", node.properties), 0, "is used by the running node")
    check.says("but not that of another process", rookery("server -t", node.properties, "--override", f"rookery.http.listeners=127.0.0.1:{taken}"),
               1, "another process is using the port")

    check.equal("a clean stop", node.stop(), 0)
    blocker.close()
    with socket.create_server(("127.0.0.1", a)):
        assert node.start(), node.words()
        check("a stored listener opens at the next start", until(lambda: rookery(f"topics --list {sasl}").status == 0))
        check("the doctor reports one whose port is taken", until(lambda: "The listener A is not open" in doctor()))
        check.says("which blocks no other change", tool(node, f"{BROKER} --add-config message.max.bytes=2000000"), 0)
    tool(node, f"{BROKER} --add-config message.max.bytes=3000000").require()
    check.eventually("it opens when the port is free", lambda: endpoint(a), f"localhost {a}")
    check("and the finding is gone", "not open" not in doctor())
    check.says("the dynamic config is deleted", tool(node, f"{BROKER} --delete-config listeners"), 0)
    check("which closes both", until(lambda: not accepts(a) and not accepts(b)))
    check.equal("a clean stop", node.stop(), 0)
