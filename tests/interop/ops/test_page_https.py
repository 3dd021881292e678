"""The web console over HTTPS, in a browser that verifies certificates, with an OAuth token as the login."""
import json
import os
import time
from pathlib import Path

from browser import Browser
from cluster import INTEROP, ROOKERY, sh
from current import check
from page_lib import AWAY, SECURE, b, cells, ends_well, fails, log_in, protected_nodes, shows, submit

URL = f"https://localhost:{SECURE}/"


def restart_browser(name, *authorities):
    """Chromium takes further authorities from a policy. The mount exists only in this case's namespace."""
    b.close()
    Path(name, "policies/managed").mkdir(parents=True)
    Path(name, "policies/managed/ca.json").write_text(json.dumps(
        {"CACertificates": ["".join(Path(path).read_text().splitlines()[1:-1]) for path in authorities]}))
    sh("mount", "--bind", name, "/etc/chromium")
    b.target = Browser(os.path.abspath(name), verify=True)


def refusal(url):
    try:
        b.go(url)
    except OSError as e:
        return str(e)
    return b.text()


def test_https_and_oauth(console, monkeypatch):
    monkeypatch.syspath_prepend(f"{INTEROP}/security")
    import oauth
    keys = Path("keys").absolute()
    keys.mkdir()
    oauth.make_keys(str(keys))
    (keys / "set.json").write_text(json.dumps({"keys": [oauth.public(str(keys), "rsa")]}))
    nodes, admin = protected_nodes(
        "https", 1, "rookery.page.listener=CLIENTS", "rookery.page.actions=true",
        "listener.name.clients.sasl.enabled.mechanisms=SCRAM-SHA-512,OAUTHBEARER",
        "listener.name.clients.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;",
        f"sasl.oauthbearer.jwks.endpoint.url=file://{keys}/set.json", "sasl.oauthbearer.expected.audience=kafka",
        "sasl.oauthbearer.expected.issuer=https://issuer", "sasl.oauthbearer.clock.skew.seconds=0")
    for topic in "orders", "secret":
        sh(ROOKERY, "topics", *admin, "--create", "--topic", topic, "--partitions", 1)
    sh(ROOKERY, "acls", *admin, "--add", "--allow-principal", "User:alice", "--operation", "Read", "--operation", "Write", "--topic", "orders")
    restart_browser("untrusting")
    check("a browser without the cluster's CA refuses the console", "ERR_CERT_AUTHORITY_INVALID" in refusal(URL))
    restart_browser("trusting", "https/ca.pem")
    check("with it, an address that is not in the certificate", "ERR_CERT_COMMON_NAME_INVALID" in refusal(f"https://{AWAY}:{SECURE}/"))
    b.go(URL + "#topics")
    shows("but not the node's name", lambda: b.text("#login"), lambda t: "Password or token" in t)
    for what, claims in ("for another audience", {"aud": "other"}), ("that has expired", {"iat": 1, "exp": 2}):
        b.call("/refresh", {})
        log_in("", oauth.token(str(keys), **claims))
        shows(f"a token {what} is refused", lambda: b.text("#login .trouble"), "Invalid user name or password.")
    token = oauth.token(str(keys))
    log_in("", token)
    shows("a token is a login, with its subject's ACLs", lambda: (b.text("#who"), cells("topics", "Topic")()), ("alice at node 1", [["orders"]]))
    check("the browser does not keep the token", token not in b.run("return JSON.stringify([sessionStorage, localStorage, document.cookie, location.href])"))
    b.follow("orders")
    submit("#add-partitions", partitions="2")
    fails("an action needs its ACL", "requires Alter on the topic")
    submit("#produce", value="over HTTPS")
    b.follow("Show the message")
    shows("a message is produced and read", cells("messages", "Value"), [["over HTTPS"]])
    b.click("#logout")
    log_in("", oauth.token(str(keys), exp=int(time.time()) + 20))
    shows("a short-lived token is a login", lambda: b.text("#who"), "alice at node 1")
    shows("until it expires", lambda: (b.text("#login h1"), "over HTTPS" in b.text()), ("Log in", False))
    ends_well(*nodes)
