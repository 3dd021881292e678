"""URL credentials and clients' control characters reach no log, message, metric or bundle.

The URLs name a closed port of the test's own namespace.
"""
import re
import tarfile
import urllib.request

import mirror_sync_wire as wire
from cluster import ROOKERY
from raw import batch
from rules_lib import AUTHORIZER, set_configs
from sites import Result, Site
from waiting import until

URL, SHOWN = "http://app:PLANTED@127.0.0.1:1/path?key=PLANTED", "http://***@127.0.0.1:1/path?***"
CONTROL = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\u202e]|\r(?!\n)")
MODULE = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required"
HANDLER = "org.apache.kafka.common.security.oauthbearer.OAuthBearer%sCallbackHandler"
OAUTH = "listener.name.oauth.oauthbearer.sasl."
SETTINGS = [
    *AUTHORIZER, "rookery.audit=true", "rookery.http.listeners=HOST:9404", "offsets.topic.num.partitions=1",
    "listeners=PLAINTEXT://HOST:9092,CONTROLLER://HOST:9093,OAUTH://HOST:9094", "advertised.listeners=PLAINTEXT://HOST:9092,OAUTH://HOST:9094",
    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OAUTH:SASL_PLAINTEXT", "sasl.enabled.mechanisms=OAUTHBEARER",
    f"{OAUTH}jaas.config={MODULE};", f"{OAUTH}server.callback.handler.class={HANDLER % 'Validator'}",
    "sasl.oauthbearer.jwks.endpoint.url=" + URL, "sasl.oauthbearer.expected.audience=a", "sasl.oauthbearer.expected.issuer=i",
    "sasl.oauthbearer.token.endpoint.url=app:PLANTED@127.0.0.1:1"]


def clean(check, what, text, *wanted):
    bad = [line for line in text.split("\n") if "PLANTED" in line or CONTROL.search(line + "\n")]
    missing = [word for word in wanted if word not in text]
    check(what, not bad and not missing, ascii(bad[:2] or text[-300:]) if bad or missing else "")


def login(url):
    return (f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url={url}\n"
            f"sasl.login.callback.handler.class={HANDLER % 'Login'}\nsasl.jaas.config={MODULE} clientId=a clientSecret=PLANTED;\n")


def metrics(site):
    with urllib.request.urlopen(f"http://{site[1].addr}:9404/metrics", timeout=60) as got:
        return got.read().decode()


def test_nothing_is_printed(namespace, scratch, check):
    """One case, because the bundle and the log must include the traces of every earlier step."""
    site = Site(scratch, "east", 1, 1, SETTINGS)
    with site[1].conn(90) as c:
        assert c.create("t") == 0 and c.wait_leader("t") and c.produce("t", batch([b"x"]))[0] == 0
        for group in "esc\x1b[2J\r", "c1\x9b2J\x7f\u202e", "plain":
            assert wire.commit(c, group, "t", 0) == 0
        assert set_configs(c, {OAUTH + "oauthbearer.jwks.endpoint.url": URL}, "1")[0] == 0
    for url, shown in (URL, SHOWN), ("htp://app:PLANTED/x@127.0.0.1:1/", "htp://***@127.0.0.1:1/"), ("app:PLANTED?@127.0.0.1:1", "=***"):
        with open("client.properties", "w") as f:
            f.write(login(url))
        clean(check, f"a command's error for {shown}", Result(ROOKERY, "topics", "--list", "--bootstrap-server", f"{site[1].addr}:9094",
                                                              "--command-config", "client.properties").text, shown)
    with open("mirror.properties", "w") as f:
        f.write(f"bootstrap.servers={site[1].addr}:9094\n" + login(URL))
    clean(check, "the check of a mirror's source", site.mirrors("--mirror", "m", "--create", "--mirror-config", "mirror.properties", "--force").text, SHOWN)
    clean(check, "a mirror's description", site.mirrors("--describe", "--json").text + site.mirrors("--describe").text)
    until(lambda: '"plain"' in metrics(site), 30)
    clean(check, "the metrics", metrics(site), '"plain"')
    Result(ROOKERY, "cluster", "support-bundle", "--bootstrap-server", f"{site[1].addr}:9092", "--output", "bundle.tar.gz")
    with tarfile.open("bundle.tar.gz") as archive:
        clean(check, "the support bundle", "".join(archive.extractfile(f).read().decode() for f in archive if f.isfile()), "esc?[2J", "endpoint.url=")
    with open(site[1].log, newline="") as log:
        clean(check, "the log, with audit entries and failed downloads of keys", log.read(), SHOWN + ": ", "endpoint.url=" + SHOWN, "value " + SHOWN)
    check("the node stops cleanly", site.term() == [0])
