"""doc/install.md on a minimal Debian with its own systemd: the packages, an installation from source, and the image.

It needs root. DEBS=FOLDER takes the packages from there instead of building them. The cases keep this machine's network,
because they download packages before their container starts.
"""
import collections
import fcntl
import hashlib
import os
import re
import shutil
import signal
import time
from pathlib import Path

import pytest

from build_tree import BUILD
from command import Result, count
from debian_root import CACHE, bare_debian, cached, fill_debian
from examples import ROOT
from nspawn import Container
from waiting import until

pytestmark = [pytest.mark.long, pytest.mark.time_limit(2400)]

Packages = collections.namedtuple("Packages", "server tools connect")
BOOTSTRAP = "--bootstrap-server 127.0.0.1:9092"
CONFIG, UNIT = "/etc/rookery/server.properties", "/etc/systemd/system/rookery.service"
RECORDS = ["one", "two", "three"]
SHELLS = "bash-completion", "zsh", "fish", "man-db"
COMPLETIONS = {"rookery-topics --bootstrap-s": "--bootstrap-server", "rookery storage random-": "random-uuid",
               "rookery serv": "server", "rookery-server --en": "--env"}
BASH_COMPLETE = '''. /usr/share/bash-completion/bash_completion; COMP_WORDS=($0) && COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
    __load_completion "$COMP_WORDS" && _rookery; echo "${COMPREPLY[@]}"'''
ZSH_COMPLETE = r'''zmodload zsh/zpty; zpty z zsh -f; zpty -w z "autoload compinit; compinit -D; echo RE\"\"ADY"
    zpty -r z said "*READY*"; zpty -w z "$1"$'\t\001'"print -r -- DO\"\"NE "$'\005'" EN\"\"D"; zpty -r z said "*DONE*END*"; zpty -d z
    print -r -- $said; [[ $said = *"DONE ${1% *} $2 "* ]]'''


def on_host(*command, **options):
    return Result(*command, timeout=None, errors="replace", **options).require().out.strip()


def digest(file):
    return hashlib.sha256(file.read_bytes()).hexdigest()


def install_online(root, *arguments):
    shutil.copy("/etc/resolv.conf", root / "etc")
    on_host("chroot", root, "apt-get", "-qq", "update")
    on_host("chroot", root, "apt-get", "-qq", "-y", "--no-install-recommends", "install", *arguments)


class Machine(Container):
    def path(self, name):
        return self.root / name.lstrip("/")

    def append(self, name, line):
        with self.path(name).open("a") as file:
            print(line, file=file)

    def upload(self, packages, folder="/debs"):
        """Returns their paths in the machine."""
        self.path(folder).mkdir()
        for file in packages:
            shutil.copy(file, self.path(folder))
        return Packages(*(f"{folder}/{file.name}" for file in packages))

    def boot(self, *wanted):
        """The wanted packages can then be installed without a network."""
        if wanted:
            install_online(self.root, "--download-only", *wanted)
        self.start("-b")
        self.wait_ready("systemd", lambda: self.out("systemctl is-system-running --wait") in ("running", "degraded"))

    def out(self, line, *more):
        return self.run(line, *more).out.strip()

    def sh(self, script):
        return self.run("sh -c", script)

    def apt(self, *arguments):
        return self.run("apt-get -q -y --no-install-recommends", *arguments)

    def unit(self, name):
        return self.out(f"systemctl show -P {name} rookery")

    def override(self, *lines):
        self.path(UNIT + ".d").mkdir()
        self.append(UNIT + ".d/override.conf", "\n".join(["[Service]", *lines]))

    def serves(self):
        return (self.unit("ActiveState"), self.unit("StatusText")) == ("active", "Serving.")

    def state_and_files(self):
        return self.unit("UnitFileState"), self.unit("ActiveState"), self.out("ls /var/lib/rookery")

    def journal(self, options):
        return self.out(f"journalctl -q -o cat -u rookery {options}")

    def logs_error(self, pattern):
        return until(lambda: count(pattern, self.journal("-p err")), 30, pause=1)

    def configs(self):
        return self.out(f"rookery-configs {BOOTSTRAP} --describe --all --broker 1")

    def send(self, value):
        self.run(f"rookery-console-producer {BOOTSTRAP} --topic t", input=value + "\n").require()

    def read(self, records, connection=BOOTSTRAP):
        return self.out(f"rookery-console-consumer {connection} --topic t --partition 0 --offset earliest --timeout-ms 60000",
                        "--max-messages", records).split()

    def program_digest(self):
        return self.out(f"sha256sum /proc/{self.unit('MainPID')}/exe").partition(" ")[0]

    def data(self):
        return {file: digest(file) for file in self.path("/var/lib/rookery").rglob("*") if file.is_file()}


@pytest.fixture(scope="session", autouse=True)
def bootable():
    """The cached root with systemd, or a skip before anything is built."""
    def make(root):
        fill_debian(root)
        (root / "etc/hosts").write_text("127.0.0.1 localhost\n")
        install_online(root, "systemd", "systemd-sysv", "dbus")
    if os.geteuid() != 0:
        pytest.skip("it needs root")
    if not (shutil.which("debootstrap") and shutil.which("systemd-nspawn")):
        pytest.skip("it needs debootstrap and systemd-nspawn: ./dev install extended")
    if Result("unshare", "-m", "-C", "-p", "-f", "true").status or Result("findmnt", "-t", "cgroup2", "-O", "rw").status:
        pytest.skip("namespaces or control groups cannot be made here")
    os.umask(0o022)
    os.environ.update(DEBIAN_FRONTEND="noninteractive", LC_ALL="C.UTF-8")
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(CACHE / "debian.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        return cached(CACHE / "debian/boots", make)


@pytest.fixture
def machine(bootable, scratch):
    """A new Debian that has not booted yet."""
    machine = Machine(Path(scratch, "root"))
    on_host("cp", "-a", bootable, machine.root)
    yield machine
    machine.kill()


def packages_in(folder):
    found = [list(folder.glob(f"rookery-{name}_*.deb")) for name in Packages._fields]
    assert all(len(files) == 1 for files in found), f"{folder} must have one version of each package: {found}"
    return Packages(*(files[0] for files in found))


def program_of(packages):
    on_host("dpkg-deb", "-x", packages.tools, packages.tools.stem)
    return Path(packages.tools.stem, "usr/bin/rookery")


@pytest.fixture(scope="session")
def packages(pytestconfig):
    """Each case sets this up again, so a stamp records the source from which the packages were built."""
    if os.environ.get("DEBS"):
        return packages_in(pytestconfig.invocation_params.dir / os.environ["DEBS"])
    changes = Result("git", "-C", ROOT, "diff", "--binary", "HEAD", errors="replace")
    stamp, source = BUILD / "deb/source.stamp", on_host(ROOT / "tools/version") + "\n" + changes.out
    if changes.status or not stamp.exists() or stamp.read_text() != source:
        on_host("make", "-C", BUILD, "deb")
        stamp.write_text(source)
    return packages_in(BUILD / "deb")


@pytest.fixture(scope="session")
def old_packages():
    return packages_in(Path(on_host("bash", "-c", 'root=$0 B=$1; . "$root/tests/compat/released.sh"; released_packages deb', ROOT, BUILD)))


def test_packages_lintian(packages, check):
    if not shutil.which("lintian"):
        pytest.skip("lintian is not installed")
    check.says("lintian has no error and no warning", Result("lintian", "--fail-on", "error,warning", *packages, timeout=None), 0)


def check_unit(check, machine):
    pid = machine.unit("MainPID")
    check.equal("it runs as its own user, without capabilities, and with a system call filter",
                re.findall(r"^(?:Uid|CapBnd|NoNewPrivs|Seccomp):\s+(\S+)", machine.out(f"cat /proc/{pid}/status"), re.M),
                [machine.out("id -u rookery"), "0000000000000000", "1", "2"])
    check.says("it cannot write elsewhere, even as root", machine.run(f"nsenter -t {pid} -m touch /var/lib/other"), 1, "Read-only file system")
    check.equal("it listens only on 127.0.0.1", sorted(row[1] for row in machine.run("cat /proc/net/tcp /proc/net/tcp6").rows() if row[3] == "0A"),
                ["0100007F:2384", "0100007F:2385"])
    check.equal("its limit of open files", machine.unit("LimitNOFILE"), "524288")
    check.equal("no other user can read its data and its configuration", machine.out("stat -c '%a %U %G' /var/lib/rookery", CONFIG),
                "750 rookery rookery\n640 root rookery")
    check.matches("the journal has its lines, with their level", machine.journal("-p info..info"), "^listening: PLAINTEXT://127.0.0.1:9092")
    check.equal("the journal has no warning", [line for line in machine.journal("-p warning").splitlines() if "low disk space" not in line], [])
    check.equal("systemd-analyze verify accepts the unit", machine.run("systemd-analyze verify --man=no rookery.service").text.strip(), "")
    security = machine.run("systemd-analyze security --threshold=20 rookery")
    check.says("systemd-analyze security rates its exposure at most 2.0", security, 0)
    print("#", security.out.strip().rpartition("\n")[2])


def check_reload(check, machine):
    pid = machine.unit("MainPID")
    machine.append(CONFIG, "log.retention.ms=123456789")
    check.says("a reload succeeds", machine.run("systemctl reload rookery"), 0)
    check("it applies a change", until(lambda: " log.retention.ms=123456789 " in machine.configs(), 30, pause=1))
    machine.append(CONFIG, "num.partitions=many")
    check("a reload of a file with errors fails", machine.run("systemctl reload rookery").status != 0)
    check("the journal names the line", machine.logs_error(r"server.properties:\d*: Invalid value many"))
    check.equal("the node keeps running", (machine.unit("ActiveState"), machine.unit("MainPID")), ("active", pid))


def check_second_disk(check, machine, default):
    restart = "systemctl daemon-reload && systemctl restart rookery"
    machine.run("install -d -o rookery /srv/disk")
    machine.path(CONFIG).write_text(re.sub(r"(?m)^log\.dirs=.*", r"\g<0>,/srv/disk", default))
    cluster = re.search(r"(?m)^cluster\.id=(.*)", machine.path("/var/lib/rookery/data/meta.properties").read_text())[1]
    machine.run(f"runuser -u rookery -- rookery-storage format --standalone --ignore-formatted -c {CONFIG} --cluster-id={cluster}")
    check("the start fails with a second disk that the unit does not list", machine.run("systemctl restart rookery").status != 0)
    check("the journal says what the unit lacks", machine.logs_error("ReadWritePaths=/srv/disk"))
    machine.override("ReadWritePaths=/srv/disk")
    check.says("it starts with that line", machine.sh(restart), 0)
    machine.path(CONFIG).write_text(default)
    shutil.rmtree(machine.path(UNIT + ".d"))
    machine.sh(restart)


def check_restarts(check, machine):
    machine.run("systemctl kill -s KILL rookery")
    check("it restarts after a crash", until(lambda: int(machine.unit("NRestarts")) > 0 and machine.serves(), 60, pause=1))
    machine.send("two")
    machine.run("systemctl poweroff")
    machine.wait()
    machine.boot()
    check("the service is up after a reboot", machine.serves())
    check.matches("it had stopped cleanly", machine.journal("-b -1"), "rookery.service: Deactivated successfully")
    machine.send("three")
    machine.kill()
    machine.boot()
    check.equal("it has every record after all processes were killed", machine.read(3), RECORDS)


def check_shells(check, machine):
    check.says("shells and man are installed", machine.apt("install", *SHELLS), 0)
    check.equal("every command has its man page",
                machine.sh('for c in /usr/bin/rookery* server.properties; do man -w "${c##*/}" > /dev/null; done').text, "")
    for typed, word in COMPLETIONS.items():
        check.equal(f"bash completes {typed}", machine.out("bash -c", BASH_COMPLETE, typed), word)
        check.equal(f"fish completes {typed}", re.split("[\t\n]", machine.out("fish -c", "complete -C $argv[1]", typed))[0], word)
        check.says(f"zsh completes {typed}", machine.run("zsh -fc", ZSH_COMPLETE, "zsh", typed, word), 0)


def check_removal(check, machine, new, default):
    machine.run("systemctl stop rookery")
    data = machine.data()
    check.says("the packages are removed", machine.apt("remove", "rookery-server", "rookery-tools"), 0)
    check.equal("data and configuration stay", (machine.data(), machine.path(CONFIG).read_text()), (data, default))
    check.says("they install after the removal", machine.apt("install", new.server, new.tools), 0)
    check.equal("the records survive the removal", machine.read(3), RECORDS)
    purge = machine.apt("purge", "rookery-server", "rookery-tools")
    check.says("the packages are purged", purge, 0)
    check.matches("the purge says that the data is kept", purge.text, "/var/lib/rookery was not deleted")
    check.equal("it stops the node, and leaves nothing else",
                (machine.unit("ActiveState"), machine.out("find /etc /usr /var/lib -name '*rookery*' -prune")), ("inactive", "/var/lib/rookery"))
    check.says("they install after the purge", machine.apt("install", new.server, new.tools), 0)
    check.equal("the records survive the purge", machine.read(3), RECORDS)


def check_connect(check, machine, new):
    assert check.says("the Connect worker's package installs", machine.apt("install", new.connect, "curl"), 0)
    check.equal("it starts nothing", machine.out("systemctl is-active rookery-connect"), "inactive")
    machine.append("/etc/rookery/connect.properties", "rookery.allowed.paths=/var/lib/rookery-connect")
    assert check.says("its service starts", machine.run("systemctl enable --now rookery-connect.service"), 0)
    check.equal("systemd-analyze verify accepts its unit", machine.run("systemd-analyze verify --man=no rookery-connect.service").text.strip(), "")
    check.says("a sink is created", machine.run(
        "curl -sS --fail-with-body -X PUT -H 'Content-Type: application/json' 127.0.0.1:8083/connectors/copy/config -d",
        '{"connector.class": "FileStreamSink", "topics": "t", "file": "copy", "value.converter": "StringConverter"}'), 0)
    check.eventually("it works within the unit's limits", lambda: machine.out("cat /var/lib/rookery-connect/copy").split(), RECORDS)
    check.says("the package is purged", machine.apt("purge", "rookery-connect"), 0)
    check.equal("the purge stops the worker", machine.out("systemctl is-active rookery-connect"), "inactive")


def test_packages_install(packages, machine, check):
    new = machine.upload(packages)
    machine.boot(*new, *SHELLS, "curl")
    began = time.monotonic()
    assert check.says("the packages install", machine.apt("install", new.server, new.tools), 0)
    check("the service is up when apt returns", machine.serves())
    machine.send("one")
    check.equal("the first message", machine.read(1), ["one"])
    print(f"# from apt-get install to the first message read: {time.monotonic() - began:.0f} s")
    default = machine.path(CONFIG).read_text()
    check_unit(check, machine)
    check_reload(check, machine)
    check_second_disk(check, machine, default)
    check_restarts(check, machine)
    check_shells(check, machine)
    check_removal(check, machine, new, default)
    check_connect(check, machine, new)


def test_packages_upgrade(packages, old_packages, machine, check):
    new, old = machine.upload(packages), machine.upload(old_packages, "/debs/old")
    consume = f"rookery-console-consumer {BOOTSTRAP} --topic t --group g --max-messages 1"
    machine.boot(*new)
    assert check.says("the earlier release installs", machine.apt("install", *old), 0)
    check.equal("its program runs", machine.program_digest(), digest(program_of(old_packages)))
    machine.send("before")
    machine.run(consume, "--from-beginning")
    machine.append(CONFIG, "# mine")
    check.says("the upgrade asks nothing", machine.apt("install", *new), 0)
    versions = machine.out(r"dpkg-query -W -f 'rookery ${Version}\n' rookery-server rookery-tools rookery-connect")
    check.equal("every package has the program's version", versions.splitlines(), [machine.out("rookery --version")] * 3)
    check("the service is up when apt returns", machine.serves())
    check.equal("the new program runs", machine.program_digest(), digest(program_of(packages)))
    machine.send("after")
    check.equal("all records are there", machine.read(2), ["before", "after"])
    check.equal("the group continues at its offset", machine.out(consume), "after")
    machine.apt("purge", "rookery-server").require()
    check.equal("a changed configuration survives upgrade and purge", machine.path(CONFIG).read_text().splitlines()[-1], "# mine")


def check_port_in_use(check, machine, new):
    machine.apt("install", new.tools).require()
    check.equal("the tools alone add no user and no service", machine.sh("getent passwd rookery; systemctl cat rookery").out.strip(), "")
    machine.run("systemd-run -q -u other -p Type=notify rookery server --dev")
    got = machine.apt("install", new.server, new.tools)
    check.says("the package installs beside a server that has the port", got, 0)
    check.matches("it says why it does not start", got.text, "rookery: not started: .*9092.*setup && systemctl enable --now rookery")
    check.equal("it is disabled, and has formatted nothing", machine.state_and_files(), ("disabled", "inactive", ""))
    machine.apt("install", "--reinstall", new.server).require()
    check.equal("it stays disabled after an upgrade", machine.state_and_files()[:2], ("disabled", "inactive"))
    machine.run("systemctl stop other")
    check.says("its advice works once the port is free", machine.sh("/usr/libexec/rookery/setup && systemctl enable --now rookery"), 0)


def check_manual_installation(check, machine, new, program):
    """The existing node has its own user, program, file, directory and unit."""
    machine.apt("purge", "rookery-server").require()
    machine.sh("rm -r /var/lib/rookery; userdel rookery; useradd -m rookery; mkdir /etc/rookery; install -d -o rookery /srv/log")
    shutil.copy(program, machine.path("/usr/local/bin/rookery"))
    config = re.sub(r"(?m)^log\.dirs=.*", "log.dirs=/srv/log", (ROOT / "pack/server.properties").read_text())
    machine.path(CONFIG).write_text(config)
    machine.path(UNIT).write_text(f"[Service]\nType=notify\nUser=rookery\nExecStart=/usr/local/bin/rookery server {CONFIG}\n"
                                  "[Install]\nWantedBy=multi-user.target\n")
    machine.run("runuser -u rookery -- rookery storage format --standalone -t AAAAAAAAAAAAAAAAAAAAAQ -c", CONFIG)
    machine.run("systemctl -q enable --now rookery")
    machine.send("mine")
    pid = machine.unit("MainPID")
    got = machine.apt("install", new.server, new.tools)
    check.says("the package installs over a manual installation", got, 0)
    check.matches("it names the other program", got.text, "/usr/local/bin/rookery comes before /usr/bin/rookery")
    check.matches("it names the other unit", got.text, f"{UNIT} overrides")
    check.matches("it names the file that it keeps", got.text, f"kept the existing {CONFIG}")
    check.equal("that file is unchanged", machine.path(CONFIG).read_text(), config)
    check.equal("the node keeps running, and nothing was formatted", (machine.unit("MainPID"), machine.out("ls /var/lib/rookery")), (pid, ""))
    machine.run("rm /usr/local/bin/rookery", UNIT)
    machine.override("ReadWritePaths=/srv/log")
    check.says("its advice works", machine.sh("systemctl reenable rookery && systemctl restart rookery"), 0)
    check.equal("the package's program serves that data", (machine.out(f"readlink /proc/{machine.unit('MainPID')}/exe"), machine.read(1)),
                ("/usr/bin/rookery", ["mine"]))


def check_other_user(check, machine, new):
    """The file exists before the package, and the directories are another user's. The node has TLS, SASL and ACLs."""
    admin = "--bootstrap-server localhost:9092 --command-config /root/c/admin/client.properties --topic t"
    machine.apt("purge", "rookery-server").require()
    machine.sh(f"""rm -r /etc/rookery {UNIT}.d; useradd --system kafka; rookery security init /root/c --hosts localhost
        cp -r /root/c/localhost /var/lib/kafka; chown -R kafka: /var/lib/kafka
        sed -i s,/root/c/localhost,/var/lib/kafka, /var/lib/kafka/server.properties
        runuser -u kafka -- sh /var/lib/kafka/format.sh; install -D -m 640 -g kafka /var/lib/kafka/server.properties {CONFIG}""")
    check.says("the package installs with an existing configuration", machine.apt("install", new.server, new.tools), 0)
    check.equal("it formats and starts nothing", machine.state_and_files(), ("disabled", "inactive", ""))
    machine.override("User=kafka", "WorkingDirectory=/var/lib/kafka", "ReadWritePaths=/var/lib/kafka")
    check.says("the service runs as another user", machine.run("systemctl enable --now rookery"), 0)
    machine.run(f"rookery-console-producer {admin}", input="secret\n")
    check.equal("TLS and SASL work within the unit's limits",
                machine.out(f"rookery-console-consumer {admin} --from-beginning --max-messages 1"), "secret")


def test_packages_existing_node(packages, old_packages, machine, check):
    new = machine.upload(packages)
    machine.boot(*new)
    check_port_in_use(check, machine, new)
    check_manual_installation(check, machine, new, program_of(old_packages))
    check_other_user(check, machine, new)


@pytest.fixture(scope="session")
def destdirs():
    """DESTDIR after make install from the last commit's tarball, and after make uninstall. Both source trees are gone."""
    if Result("git", "-C", ROOT, "rev-parse", "HEAD").status:
        pytest.skip("this is not a git clone")
    installed, uninstalled = Path("installed").absolute(), Path("uninstalled").absolute()
    on_host("git", "clone", "-q", ROOT.as_uri(), "clone")
    on_host("sh", "-ec", "autoreconf -fi; ./configure -q; make dist; tar -xf rookery-*.tar.gz -C ..", cwd="clone")
    shutil.rmtree("clone")
    [tree] = Path().glob("rookery-*")
    on_host("sh", "-ec", './configure -q CFLAGS=-O0; make -j"$(nproc)"; make install DESTDIR="$0"', installed, cwd=tree)
    on_host("cp", "-a", installed, uninstalled)
    on_host("make", "uninstall", f"DESTDIR={uninstalled}", cwd=tree)
    shutil.rmtree(tree)
    return installed, uninstalled


def test_source(destdirs, machine, check):
    installed, uninstalled = destdirs
    check.equal("make uninstall leaves no file", on_host("find", uninstalled, "!", "-type", "d"), "")
    check.equal("everything is below the prefix", list(installed.glob("*/*")), [installed / "usr/local"])
    needed = re.findall(r"NEEDED.*\[(.*)\]", on_host("readelf", "-d", installed / "usr/local/bin/rookery"))
    owners = on_host("dpkg", "-S", *(f"*/{name}" for name in needed))
    libraries = sorted({"librdkafka1", *re.findall(r"^([^\s:]+):", owners, re.M)})
    machine.boot(*libraries)
    machine.apt("install", *libraries).require()
    on_host("tar", "-cf", "installed.tar", "-C", installed, ".")
    on_host("tar", "-xf", "installed.tar", "--keep-directory-symlink", "-C", machine.root)
    check.says("the service starts after setup", machine.sh("/usr/local/libexec/rookery/setup && systemctl enable --now rookery"), 0)
    machine.send("one")
    check.equal("the first message", machine.read(1), ["one"])


def buildah(*arguments):
    return on_host("buildah", "--root", Path("images").absolute(), "--runroot", Path("running").absolute(), "--storage-driver", "vfs", *arguments)


class Image(Machine):
    def launch(self, *options, **variables):
        """The image's own command, as its user, on a read-only root."""
        user, command = (buildah("inspect", "-t", "image", "-f", template, "rookery")
                         for template in ("{{.OCIv1.Config.User}}", "{{range .OCIv1.Config.Cmd}}{{.}} {{end}}"))
        self.start("--read-only", "--user", user, "--bind", f"{os.getcwd()}/volume:/var/lib/kafka/data", *options,
                   *(f"--setenv={name}={value}" for name, value in variables.items()), *command.split())

    def wait_healthy(self):
        self.wait_ready("rookery-server", lambda: self.run(f"/opt/kafka/bin/kafka-topics.sh {BOOTSTRAP} --list").status == 0)

    def stop(self):
        os.kill(self.init, signal.SIGTERM)
        return self.wait()


@pytest.fixture(scope="session")
def image():
    """pack/Containerfile, with the minimal Debian in place of Debian's slim image."""
    if not shutil.which("buildah"):
        pytest.skip("buildah is not installed")
    base = buildah("from", "scratch")
    buildah("add", "-q", base, bare_debian(), "/")
    buildah("commit", "-q", "--rm", base, "localhost/bare")
    buildah("build", "--pull-never", "--isolation", "chroot", "--build-arg", "BASE=localhost/bare", "--build-arg", "DEB_BUILD_OPTIONS=noopt",
            "-f", ROOT / "pack/Containerfile", "-t", "rookery", ROOT)
    image = Image(Path(buildah("mount", buildah("from", "--pull-never", "rookery"))))
    image.path("/etc/hosts").write_text("127.0.0.1 localhost\n")  # as a container engine does
    on_host("install", "-d", "-o", "1000", "volume")
    yield image
    image.kill()


def test_image(image, scratch, check):
    image.launch()
    image.wait_healthy()
    check.equal("without variables it serves, as process 1 of user 1000",
                re.findall(r"^(?:Name|Uid):\s+(\S+)", image.out("cat /proc/1/status"), re.M), ["rookery-server", "1000"])
    image.send("one")
    check.equal("it exits with 0 after SIGTERM", image.stop(), 0)
    image.launch(KAFKA_ADVERTISED_LISTNERS="PLAINTEXT://localhost:9092")
    check.equal("a misspelled variable is named",
                (image.wait(), count("KAFKA_ADVERTISED_LISTNERS matches no config: use KAFKA_ADVERTISED_LISTENERS", image.console())), (1, 1))

    on_host("sh", "-ec", """mkdir secrets config; echo sesame > secrets/creds; echo num.partitions=4 > config/server.properties
        openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost -keyout key -out secrets/cert
        openssl pkcs12 -export -inkey key -in secrets/cert -passout pass:sesame > secrets/store""")
    image.launch("--bind", f"{scratch}/secrets:/etc/kafka/secrets", "--bind", f"{scratch}/config:/mnt/shared/config",
                 KAFKA_NODE_ID=1, KAFKA_PROCESS_ROLES="broker,controller", KAFKA_LISTENERS="PLAINTEXT://:9092,CONTROLLER://:9093,SSL://:9094",
                 KAFKA_ADVERTISED_LISTENERS="PLAINTEXT://localhost:9092,SSL://localhost:9094",
                 KAFKA_CONTROLLER_LISTENER_NAMES="CONTROLLER", KAFKA_CONTROLLER_QUORUM_VOTERS="1@localhost:9093",
                 KAFKA_LISTENER_SECURITY_PROTOCOL_MAP="PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL",
                 KAFKA_SSL_KEYSTORE_FILENAME="store", KAFKA_SSL_KEYSTORE_CREDENTIALS="creds", KAFKA_SSL_KEY_CREDENTIALS="creds")
    image.wait_healthy()
    tls = "--bootstrap-server localhost:9094" + "".join(f" --command-property {line}" for line in (
        "security.protocol=SSL", "ssl.truststore.type=PEM", "ssl.truststore.location=/etc/kafka/secrets/cert"))
    check.equal("with Kafka's variables and secrets, it serves the volume's record over TLS", image.read(1, tls), ["one"])
    check.equal("the mounted file applies", count("^ *num.partitions=4 ", image.configs()), 1)
    image.stop()
