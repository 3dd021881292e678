"""server.properties as people write and save it. A node does not start without the protection that the file asks for."""
from pathlib import Path

from cluster import ROOKERY
from command import count, rookery, tool
from node import Node

PROVIDERS = """broker.rack=${env:ROOKERY_TEST_RACK}
config.providers=env,file
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
delegation.token.secret.key=${file:secrets:pw}"""
PROTOCOLS = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"


def listeners(port, third):
    return f"PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{port + 1},{third}://127.0.0.1:{port + 2}"


def test_saved_file(scratch, port, monkeypatch, check):
    Path("secrets").write_text("pw=hunter2\n")
    node = Node(ROOKERY, scratch, port, PROVIDERS, data="./here")
    assert node.format()[0] == 0
    check("log.dirs=./here is in the working directory", Path("here/meta.properties").exists())
    file = Path(node.properties)
    file.write_text("\ufeff" + file.read_text(), "utf-16-le", newline="\r\n")
    monkeypatch.setenv("ROOKERY_TEST_RACK", "r7")
    check("a file in UTF-16 starts a node", node.start())
    shown = tool(node, "configs --describe --all --entity-type brokers --entity-name 1").text
    check.equal("a value comes from the environment", count("broker.rack=r7 ", shown), 1)
    check("a secret from a file is not shown", "hunter2" not in shown + rookery("server --print-config", file).require().text + node.words())
    got = tool(node, "configs --alter --entity-type brokers --entity-name 1 --add-config",
               f"listeners=[{listeners(port, 'X')}],listener.security.protocol.map=[{PROTOCOLS},X:SSL]")
    check.says("a running node opens no TLS listener without keys", got, 1, "ssl.keystore.location is not set")


def test_missing_protection(scratch, port, check):
    node = Node(ROOKERY, scratch, port)
    assert node.format()[0] == 0
    # Not even rookery.unprotected turns TLS into plain text.
    node.configure(f"listeners={listeners(port, 'SSL')}\nlistener.security.protocol.map={PROTOCOLS},SSL:SSL\nrookery.unprotected=true")
    check.says("a listener for SSL needs a key", rookery("server", node.properties), 1,
               "Invalid TLS configuration for listener SSL (SSL): ssl.keystore.location is not set")

    authorizer, message = "authorizer.class.name=com.example.Authorizer", "the only supported authorizer is"
    node.configure(authorizer)
    check.says("an authorizer that is not there stops the start", rookery("server", node.properties), 1, message)
    check.says("and -t", rookery("server -t", node.properties), 1, message)
    node.configure(f"{authorizer}\nrookery.unprotected=true")
    check("rookery.unprotected=true lets it start", node.start())
    check.matches("with a warning", node.words(), f"WARN.*{message}")
