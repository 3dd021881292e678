"""The archive needs nothing from its host but glibc 2.34: its commands run in a chroot, as an ordinary user."""
import contextlib
import json
import os
import re
import shutil
import signal
import ssl
import subprocess
import urllib.request
from pathlib import Path

import pytest

from built import dev
from connect_lib import Postgres
from debian_root import CACHE, cached, fill_debian, run
from examples import ROOT, blocks
from minio import ACCESS_KEY, BUCKET, SECRET_KEY
from mock_s3 import MockS3

NOBODY = 65534
HOME = "/home/some one"
GLIBC = "libc.so.6", "libm.so.6", "libpthread.so.0", "libresolv.so.2"


def only_glibc(root, glibc=None, libgcc=None):
    """A root with the libraries from these directories, by default this machine's, and a shell."""
    linked = run("ldd", "/bin/dash")
    loader, system = Path(re.search(r"^\t(/\S+)", linked, re.M)[1]), Path(re.search(r"libc.so.6 => (\S+)", linked)[1]).parent
    folder = Path("/lib64") if glibc else system
    files = {loader: glibc / loader.name if glibc else loader, Path("/bin/sh"): Path("/bin/dash"),
             folder / "libgcc_s.so.1": (libgcc or system) / "libgcc_s.so.1", **{folder / n: (glibc or system) / n for n in GLIBC}}
    for target, source in files.items():
        (root / target.relative_to("/")).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(source, root / target.relative_to("/"))


def fill_glibc_234(root):
    conda = cached(CACHE / "glibc-2.34", lambda new: run("micromamba", "create", "-q", "-y", "-p", new, "--override-channels",
                                                         "-c", "conda-forge", "sysroot_linux-64=2.34", "libgcc"))
    only_glibc(root, conda / "x86_64-conda-linux-gnu/sysroot/lib64", conda / "lib")
    assert "version 2.34" in run("chroot", root, "/lib64/libc.so.6")


@pytest.fixture(scope="session", params=[pytest.param(only_glibc, id="glibc"),
                                         pytest.param(fill_glibc_234, id="glibc-2.34", marks=pytest.mark.long),
                                         pytest.param(fill_debian, id="debian", marks=pytest.mark.long)])
def root(request):
    """The chroot's directory, with the archive in HOME. Session scope, because it may download."""
    if os.geteuid() != 0:
        pytest.skip("a chroot needs root")
    os.umask(0o022)
    folder = Path("root").absolute()
    request.param(folder)
    (folder / HOME[1:]).mkdir(parents=True)
    shutil.copy(dev("dist"), folder / HOME[1:])
    return folder


class Chroot:
    def __init__(self, root):
        self.root, self.home, self.path = root, root / HOME[1:], "/usr/bin:/bin"
        for name in "proc", "dev", "etc", "tmp":
            (root / name).mkdir(exist_ok=True)
        (root / "tmp").chmod(0o1777)
        (root / "dev/null").touch()
        run("mount", "--bind", "/dev/null", root / "dev/null")
        run("mount", "-t", "proc", "proc", root / "proc")
        self.write("/etc/hosts", "127.0.0.1 localhost node1 store\n")
        os.chown(self.home, NOBODY, NOBODY)
        os.chdir(self.home)

    def write(self, path, text):
        (self.root / path[1:]).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path[1:]).write_text(text)

    def start(self, script, **streams):
        return subprocess.Popen([shutil.which("chroot"), f"--userspec={NOBODY}:{NOBODY}", self.root, "/bin/sh", "-ec",
                                 f'cd "$HOME"\n{script}'], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True,
                                env={"PATH": self.path, "HOME": HOME, "AWS_EC2_METADATA_DISABLED": "true"},
                                start_new_session=True, **streams)

    def sh(self, script):
        """The exit status and the output."""
        process = self.start(script, stderr=subprocess.STDOUT)
        said = process.communicate(timeout=120)[0]
        return process.returncode, said

    @contextlib.contextmanager
    def server(self, script):
        """Runs a script that ends in `rookery server --dev`, and yields the addresses."""
        with open(self.root / "server.log", "w") as log:
            process = self.start(script, stderr=log)
        line = process.stdout.readline()
        assert line.startswith("bootstrap.servers="), (self.root / "server.log").read_text()
        yield line.strip().partition("=")[2]
        os.killpg(process.pid, signal.SIGTERM)
        process.communicate(timeout=120)


def says(check, what, result, status, text=""):
    good = result[0] == status and text in result[1]
    check(what, good, "" if good else f"status {result[0]}: {result[1][-1500:]}")


def check_contents(check, top):
    files = [top / "bin/rookery", *(path for path in (top / "lib").rglob("*") if path.is_file())]
    versions = {tuple(map(int, v.split("."))) for v in re.findall(r"\bGLIBC_([\d.]+)", run("objdump", "-T", *files))}
    check.equal("the newest glibc symbol that any file needs", max(versions), (2, 34))
    listed = dict(re.findall(r"^(\S+) +(\S+) +\S+=\S+$", (top / "licenses/README").read_text(), re.M))
    bundled = [str(file.relative_to(top / "lib")) for file in files[1:]] + ["libevent_core.a", "libexpat.a", "libsnappy.a", "libstdc++.a"]
    check.equal("every library has its license", [n for n in bundled if not (top / f"licenses/{listed.get(n)}.copyright").is_file()], [])
    cited = {name.rstrip(".") for file in top.glob("licenses/*.copyright")
             for name in re.findall(r"/usr/share/common-licenses/([\w.-]+)", file.read_text(errors="replace"))}
    check.equal("the texts that they cite are included",
                [n for n in cited if Path("/usr/share/common-licenses", n).exists() and not (top / "licenses/common-licenses" / n).is_file()], [])


def check_worker(check, box):
    pg = Postgres(5432)
    pg.sql("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (7)")
    box.write("/in.json", json.dumps(pg.source("db", name="in")))
    says(check, "the Connect worker captures a row", box.sh("""
        BOOTSTRAP_SERVERS=localhost:9092 CONFIG_STORAGE_TOPIC=c OFFSET_STORAGE_TOPIC=o rookery connect --env /in.json &
        trap "kill $!; wait" EXIT
        rookery console-consumer --bootstrap-server localhost:9092 --topic db.public.t --from-beginning --max-messages 1 --timeout-ms 90000
        """), 0, '"after":{"id":7}')
    pg.crash()


def check_readme(check, box, first_server):
    """The archive's bin stands in for ./build, and `server --dev` for ./dev run."""
    commands = next(block for block in blocks("README", "Run it", "sh") if "console-producer" in block)
    with box.server(first_server):
        (box.home / "build").symlink_to(next(Path().glob("rookery-*/bin")))
        box.path = f"{HOME}/build:{box.path}"
        check.equal("the README's first message", box.sh(commands), (0, blocks("README", "Run it", "text")[0]))
        with contextlib.chdir(box.root.parent):
            check_worker(check, box)
        for codec in "gzip", "snappy", "lz4", "zstd":  # the broker decompresses the records of a compacted topic
            says(check, f"records with {codec}", box.sh(f"""
                rookery topics -b node1:9092 --create --topic {codec} --config cleanup.policy=compact
                echo key:{'value' * 100} | rookery console-producer -b node1:9092 --topic {codec} --compression-codec {codec} \\
                    --property parse.key=true --property key.separator=:
                rookery console-consumer -b node1:9092 --topic {codec} --from-beginning --max-messages 1"""), 0, "value" * 100)
        box.write("/etc/rookery/server.properties", (ROOT / "pack/server.properties").read_text()
                  .replace("/var/lib/rookery", HOME).replace(":909", ":809"))
        says(check, "storage format", box.sh(
            'rookery-storage format --standalone -t "$(rookery-storage random-uuid)" -c /etc/rookery/server.properties'), 0)
        for line in blocks("README", "Check the cluster", "sh")[0].splitlines():
            says(check, line.partition("  ")[0], box.sh(line), 0)
    for line, text in (("rookery help", "console-consumer"), ("rookery server --print-config", "num.partitions"),
                       ("rookery cluster init three --hosts a,b,c", "")):
        says(check, line, box.sh(line), 0, text)
    with box.server("rookery server --dev --nodes 3") as servers:
        says(check, "rookery server --dev --nodes 3", box.sh(f"rookery topics -b {servers} --create --topic t --replication-factor 3"), 0)
        check.equal("its web console", urllib.request.build_opener(urllib.request.ProxyHandler({})).open("http://127.0.0.1:9644/").status, 200)


def check_tls(check, box):
    """libcurl, expat, OpenSSL's legacy provider, and CA certificates where RHEL has them."""
    run("sh", "-c", """exec 2>&1; openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=test -keyout key.pem -out cert.pem \\
        -addext subjectAltName=DNS:store,IP:127.0.0.1 &&
        openssl pkcs12 -export -legacy -keypbe PBE-SHA1-RC2-40 -in cert.pem -inkey key.pem -passout pass:secret -out old.p12 &&
        chmod 644 old.p12""")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("cert.pem", "key.pem")
    store = "rookery server --dev --port 0 -t --override remote.log.storage.system.enable=true" + "".join(
        f" --override rsm.config.storage.{line}" for line in (
            f"s3.bucket.name={BUCKET}", f"s3.endpoint.url=https://store:{MockS3(context).server_port}", "s3.path.style.access.enabled=true",
            f"aws.access.key.id={ACCESS_KEY}", f"aws.secret.access.key={SECRET_KEY}"))
    says(check, "an object store with an unknown certificate is refused", box.sh(store), 1, "not trusted")
    box.write("/etc/pki/tls/certs/ca-bundle.crt", Path("cert.pem").read_text())
    says(check, "it works once the host trusts it", box.sh(store), 0, "a node would start")

    node = "rookery server --dev" + "".join(f" --override {line}" for line in (
        "listeners=SSL://127.0.0.1:0,CONTROLLER://127.0.0.1:0", "inter.broker.listener.name=SSL",
        "listener.security.protocol.map=SSL:SSL,CONTROLLER:PLAINTEXT", "ssl.keystore.location=old.p12", "ssl.keystore.password=secret"))
    says(check, "an RC2 key store needs the legacy provider", box.sh(f"OPENSSL_MODULES=/absent {node} -t"), 1, "old.p12")
    Path("tls.properties").write_text("security.protocol=SSL\n")
    with box.server(node) as servers:
        round_trip(check, "the bundled provider opens it, and clients trust the host's certificates", box, servers, "tls.properties")


def round_trip(check, what, box, servers, config):
    client = f"-b {servers} --command-config {config} --topic t"
    says(check, what, box.sh(f"""rookery topics {client} --create
        echo protected | rookery console-producer {client}
        rookery console-consumer {client} --from-beginning --max-messages 1"""), 0, "protected\n")


def check_kerberos(check, box):
    """MIT's library in the node and in `topics`, and Cyrus SASL's module in librdkafka."""
    run("bash", "-ec", """. "$0"; kdc_start "$PWD/realm" 8888; kdc_add kafka/localhost node.keytab; kdc_add alice alice.keytab
        kinit -k -t alice.keytab alice""", ROOT / "tests/interop/security/kdc.sh")
    box.write("/etc/krb5.conf", Path("realm/krb5.conf").read_text())
    for file in "node.keytab", shutil.copy("realm/tickets", box.root / f"tmp/krb5cc_{NOBODY}"):
        os.chown(file, NOBODY, NOBODY)
    Path("kerberos.properties").write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=GSSAPI\n"
                                           "sasl.kerberos.service.name=kafka\nsasl.kerberos.min.time.before.relogin=0\n")
    with box.server("rookery server --dev" + "".join(f" --override {line}" for line in (
            "listeners=SASL_PLAINTEXT://localhost:0,PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0", "sasl.kerberos.service.name=kafka",
            "listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "rookery.kerberos.keytab=node.keytab", "rookery.kerberos.principal=kafka/localhost@EXAMPLE.TEST"))) as servers:
        round_trip(check, "clients authenticate with Kerberos", box, servers, "kerberos.properties")


def test_archive(root, namespace, check, request):
    box = Chroot(root)
    unpack, _, start = blocks("doc/install.md", "Archive", "sh")[0].partition("\n")
    if (root / "bin/tar").exists():
        says(check, unpack, box.sh(unpack), 0)
    else:
        run("sh", "-c", unpack)
    check_contents(check, next(Path().glob("rookery-*/bin")).parent)
    check_readme(check, box, start)
    check_tls(check, box)
    if request.node.get_closest_marker("long"):  # only the long suites install a KDC
        check_kerberos(check, box)


def test_newer_glibc_is_refused(scratch, check):
    """The ordinary program needs Debian's shared libevent, and that needs glibc 2.36."""
    for name in "bin", "share":
        os.makedirs(f"installed/{name}")
    done = subprocess.run(["python3", ROOT / "pack/bundle.py", "archive", "--version=0", "--program", ROOT / "build/rookery",
                           "--installed=installed", "--output=out"], capture_output=True, text=True)
    says(check, "the library is named", (done.returncode, done.stderr), 1, "libevent_core-2.1.so.7 needs GLIBC_2.36")
    check.equal("no archive is left", os.listdir("out"), [])
