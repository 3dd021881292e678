"""The worker's TLS and SASL, its secrets, and the limits on REST requests."""
import http.client
import http.server
import json
import os
import re
import socket
import ssl
import subprocess
import sys
import threading

from cluster import INTEROP
from cluster import ROOKERY
from connect_lib import FILE_SINK, Worker
from test_worker import PROVIDER, STRINGS, append, file_source, lines, postgres_source, start_broker, values
from waiting import until

sys.path.append(f"{INTEROP}/security")
import oauth  # noqa: E402

SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required"
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
OAUTH = "org.apache.kafka.common.security.oauthbearer.OAuthBearer"


def make_certificate(name, address="127.0.0.1"):
    """Writes a self-signed certificate for the address to NAME.crt, and with its key to NAME.pem."""
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", f"/CN={name}", "-addext",
                    "subjectAltName=IP:" + address, "-keyout", f"{name}.pem", "-out", f"{name}.crt"], check=True, capture_output=True)
    append(f"{name}.pem", "\n".join(lines(f"{name}.crt")) + "\n")


def prefixed(prefix, configs):
    return {prefix + key: value for key, value in configs.items()}


def second_listener(port, protocol):
    """The broker's configs for a further listener on port + 3."""
    listeners = f"PLAINTEXT://127.0.0.1:{port},{protocol}://127.0.0.1:{port + 3}"
    return f"listeners={listeners},CONTROLLER://127.0.0.1:{port + 1}", f"advertised.listeners={listeners}", \
        f"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,{protocol}:{protocol}"


def test_rest_tls(start_node, port, check):
    def get(identity):
        context = ssl.create_default_context(cafile="server.crt")
        if identity:
            context.load_cert_chain(f"{identity}.pem")
        connection = http.client.HTTPConnection("127.0.0.1", port + 3, timeout=120)
        connection.connect()
        # The request arrives in one segment with the end of the handshake.
        connection.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
        try:
            connection.sock = context.wrap_socket(connection.sock, server_hostname="127.0.0.1")
            connection.request("GET", "/connectors")
            return connection.getresponse().status
        except (ssl.SSLError, ConnectionError):
            return "refused"

    for name in "server", "client", "other":
        make_certificate(name)
    stores = {"keystore.type": "PEM", "keystore.location": "server.pem", "truststore.type": "PEM", "truststore.location": "client.crt"}
    worker = Worker(start_broker(start_node, port), port + 2, None, configs=prefixed("listeners.https.ssl.", stores))
    worker.configs["listeners"] += f",https://127.0.0.1:{port + 3}"
    worker.start()
    check.equal("a request over TLS succeeds", get(None), 200)
    worker.stop()
    worker.configs["listeners.https.ssl.client.auth"] = "required"
    worker.start()
    check.equal("only a trusted client certificate is accepted", [get(name) for name in (None, "other", "client")], ["refused", "refused", 200])


def test_request_limits(start_node, port, check):
    worker = Worker(start_broker(start_node, port), port + 2, None).start()
    connection = http.client.HTTPConnection("127.0.0.1", worker.port, timeout=120)
    connection.request("POST", "/connectors", headers={"Content-Length": str((1 << 20) + 1), "Expect": "100-continue"})
    check.equal("a body over 1 MiB is refused", connection.getresponse().status, 413)
    tables = ",".join(rf"public\.table_number_{n}" for n in range(20000))
    for what, change, text in (("20,000 tables reach the probe", {"table.include.list": tables}, "Error while validating"),
                               ("a longer list is refused", {"table.include.list": tables + ",t"}, "at most 20000 items"),
                               ("large patterns are refused", {"table.include.list": "(?:ab){5000}," * 15000}, "too much memory"),
                               ("the number of problems is limited", {"message.key.columns": "a;" * 400000}, " 1000 error(s)")):
        status, body = worker.call("PUT", "/connectors/c/config", postgres_source(port + 9) | change)
        check(what, status == 400 and text in body["message"])
    check("memory stays bounded", worker.peak_mib() < 400, worker.peak_mib())


def test_connection_limit(start_node, port, check):
    worker = Worker(start_broker(start_node, port), port + 2, None).start()
    for _ in range(10):  # clients that leave before their response
        with socket.create_connection(("127.0.0.1", worker.port)) as gone:
            gone.sendall(b"GET /connectors HTTP/1.1\r\nHost: localhost\r\n\r\n" * 2)
    idle = [socket.create_connection(("127.0.0.1", worker.port), timeout=60) for _ in range(140)]
    check.equal("the oldest idle connection is closed", idle[0].recv(1), b"")
    check.equal("a new client is served", worker.call("GET", "/connectors")[0], 200)
    idle[-1].sendall(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")
    check.equal("the newest one is kept", idle[-1].recv(12), b"HTTP/1.1 200")


def test_placeholder_limits(start_node, port, check):
    worker = Worker(start_broker(start_node, port), port + 2, None, configs=PROVIDER).start()
    append("values", "big=" + "x" * 900000 + "\n")
    status, body = worker.call("PUT", "/connectors/c/config", file_source("a") | {f"k{n}": "${file:values:big}" for n in range(1900)})
    check("a config that resolves to gigabytes is refused", status == 400 and "larger than 16 MiB" in body["message"])
    check("memory stays bounded", worker.peak_mib() < 200, worker.peak_mib())
    before = worker.cpu_seconds()
    worker.create("c", file_source("a") | {"k": "${" * 500000 + "}"})
    check("the search for placeholders is linear", worker.cpu_seconds() - before < 2, worker.cpu_seconds() - before)


def test_task_configs_are_not_kept(start_node, port, check):
    worker = Worker(start_broker(start_node, port), port + 2, None).start()
    for name in "abc":
        config = {"connector.class": FILE_SINK, "file": "out", "topics": "t", "tasks.max": 200, "padding": "x" * 500000}
        assert worker.call("POST", "/connectors", {"name": name, "config": config, "initial_state": "PAUSED"})[0] == 201
        worker.await_state(name, "PAUSED", 200)
        worker.call("DELETE", f"/connectors/{name}")
    check("memory does not grow with them", worker.peak_mib() < 100, worker.peak_mib())


def test_disguised_values(start_node, port, check):
    worker = Worker(start_broker(start_node, port), port + 2, None).start()
    login = """"M required keyTab='other.keytab' principal='p'; //" required; //\""""
    status, body = worker.call("PUT", "/connectors/c/config", file_source("a") | {"admin.override.sasl.jaas.config": login})
    check("quotes do not hide a key tab", status == 400 and "must not name files" in body["message"], body)
    check.equal("a name must be UTF-8", [worker.call("PUT", f"/connectors/caf{end}/config", file_source("a"))[0] for end in ("%E9", "%C3%A9")],
                [400, 201])


def test_misspelled_keys(start_node, port, check):
    worker = Worker(start_broker(start_node, port), port + 2, None, configs={"rookery.rest.passwords.file": "users"}).start(wait=False)
    check("a misspelled key of rookery's stops the start", worker.process.wait(120) == 1
          and "Did you mean rookery.rest.password.file?" in worker.output())
    worker.configs |= {"rookery.rest.passwords.file": None, "value.converter.schema.enable": "false"}
    worker.start().create("a", file_source("a") | {"task.max": 1, "max.batch.size": 5})
    assert until(lambda: "task.max" in worker.output())
    check.equal("the log names the others", re.findall(r"Did you mean (.*)\?", worker.output())[1:], ["value.converter.schemas.enable", "tasks.max"])


def test_admin_listeners(start_node, port, check):
    worker = Worker(start_broker(start_node, port), port + 2, None, configs={"admin.listeners": ""}).start()
    check.equal("an empty list disables /admin", worker.call("GET", "/admin/loggers")[0], 404)


def test_secrets(start_node, port, check):
    worker = Worker(start_broker(start_node, port), port + 2, None, configs=PROVIDER).start()
    append("values", f"word=hunter2\nlist=first,hunter2\nport={port + 9}\n")
    sink = {"connector.class": FILE_SINK, "file": "out", "errors.deadletterqueue.topic.name": "${file:values:word}"}
    for what, config, secret in (("an alias", file_source("a") | {"transforms": "${file:values:list}"}, "hunter2"),
                                 ("the dead-letter topic", sink | {"topics.regex": ".*"}, "hunter2"),
                                 ("the probe's address", postgres_source("${file:values:port}"), str(port + 9))):
        for path in "/connectors/c/config", f"/connector-plugins/{config['connector.class']}/config/validate":
            text = json.dumps(worker.call("PUT", path, config | {"name": "c"})[1])
            check(f"{what} is hidden in {os.path.basename(path)}", "[hidden]" in text and secret not in text)
    worker.create("c", sink | {"topics": "t"})  # one broker is too few for the dead-letter topic
    trace = worker.await_state("c", "FAILED")[0]["trace"]
    check("a task's trace hides it", "[hidden]" in trace and "hunter2" not in trace, trace)


def test_sasl_ssl(start_node, port, check):
    make_certificate("server")
    start_broker(start_node, port, *second_listener(port, "SASL_SSL"), "ssl.keystore.type=PEM", "sasl.enabled.mechanisms=PLAIN",
                 "ssl.keystore.location=" + os.path.abspath("server.pem"), f'listener.name.sasl_ssl.plain.sasl.jaas.config={PLAIN} user_u="p";')
    login = {"security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN", "sasl.jaas.config": f'{PLAIN} username="u" password="p";',
             "ssl.truststore.type": "PEM", "ssl.truststore.location": "server.crt"}
    worker = Worker(f"127.0.0.1:{port + 3}", port + 2, configs=STRINGS | login | prefixed("producer.", login) | prefixed("consumer.", login))
    append("a", "one\n")
    worker.start().create("a", file_source("a"))
    worker.create("out", {"connector.class": FILE_SINK, "file": "out", "topics": "a"})
    check("a line passes through the broker", until(lambda: lines("out") == ["one"]))
    status, body = worker.call("PUT", "/connectors/b/config", file_source("b") | {"producer.override.ssl.truststore.location": "absent.crt"})
    check("validation opens the trust store", status == 400 and "absent.crt" in body["message"], body)


def test_rotated_password(start_node, port, check):
    broker = start_broker(start_node, port, *second_listener(port, "SASL_PLAINTEXT"), "sasl.enabled.mechanisms=SCRAM-SHA-256",
                          f"listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config={SCRAM};", "connections.max.reauth.ms=500")

    def set_password(password):
        subprocess.run([ROOKERY, "configs", "--bootstrap-server", broker, "--alter", "--user", "u", "--add-config",
                        f"SCRAM-SHA-256=[password={password}]"], check=True, capture_output=True)

    set_password("first-one")
    append("secrets", "password=first-one\n")
    worker = Worker(broker, port + 2, configs=STRINGS | {
        "config.providers": "file", "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider"}).start()
    login = {"bootstrap.servers": f"127.0.0.1:{port + 3}", "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-256",
             "sasl.jaas.config": f'{SCRAM} username="u" password="${{file:{os.getcwd()}/secrets:password}}";'}
    append("a", "one\n")
    worker.create("a", file_source("a") | prefixed("producer.override.", login) | prefixed("admin.override.", login)
                  | prefixed("topic.creation.default.", {"partitions": 1, "replication.factor": 1}))
    assert until(lambda: worker.offsets("a")), worker.output()
    set_password("second-one")
    assert until(lambda: append("a", "more\n") or worker.output().count("restarts in") >= 3), worker.output()
    append("secrets", "password=second-one\n")
    append("a", "last\n")
    check("the task waits for the new password", until(lambda: "last" in str(values(broker, "a")[-1])))


def test_oauth(start_node, port, scratch, check):
    def login(name, secret):
        return {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER",
                "sasl.oauthbearer.token.endpoint.url": f"http://127.0.0.1:{port + 4}/token",
                "sasl.login.callback.handler.class": OAUTH + "LoginCallbackHandler",
                "sasl.jaas.config": f'{OAUTH}LoginModule required clientId="{name}" clientSecret="{secret}";'}

    oauth.openssl("genpkey", "-algorithm", "RSA", "-out", "rsa.key")
    append("jwks.json", json.dumps({"keys": [oauth.public(scratch, "rsa")]}))
    broker = start_broker(start_node, port, *second_listener(port, "SASL_PLAINTEXT"), "sasl.enabled.mechanisms=OAUTHBEARER",
                          f"sasl.oauthbearer.jwks.endpoint.url=file://{scratch}/jwks.json", "sasl.oauthbearer.expected.audience=kafka",
                          "sasl.oauthbearer.expected.issuer=https://issuer",
                          f"listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config={OAUTH}LoginModule required;",
                          f"listener.name.sasl_plaintext.oauthbearer.sasl.server.callback.handler.class={OAUTH}ValidatorCallbackHandler")
    configs = STRINGS | login("worker", "worker-secret") | prefixed("producer.", login("task", "task-secret"))
    worker = Worker(f"127.0.0.1:{port + 3}", port + 2, configs=configs).start(wait=False)
    assert until(lambda: "cannot get an OAUTHBEARER token" in worker.output())
    oauth.Issuer.folder = scratch
    threading.Thread(target=http.server.ThreadingHTTPServer(("127.0.0.1", port + 4), oauth.Issuer).serve_forever, daemon=True).start()
    check("the worker starts after an outage of the issuer", until(worker.is_healthy))
    append("a", "one\n")
    worker.create("a", file_source("a"))
    assert until(lambda: values(broker, "a") and worker.offsets("a"))
    check.equal("each identity gets one token", sorted(line.split()[1] for line in lines("asked")), ["task", "worker"])
    wrong = Worker(f"127.0.0.1:{port + 3}", port + 5, configs=login("worker", "wrong")).start(wait=False)
    check.equal("a wrong secret is not retried", wrong.process.wait(120), 1)
