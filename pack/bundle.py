"""Packs the portable program, its libraries and their licenses into an archive or a wheel, and prints the file's path.

`make archive` and `make wheel` run this script. See README.md.
"""
from __future__ import annotations

import argparse
import base64
import hashlib
import os
import platform
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import zipfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
GLIBC = (2, 34)  # of RHEL 9
# The host's: glibc, and libgcc_s, which glibc depends on.
HOST = re.compile(r"(ld-linux.*|lib(c|m|dl|rt|pthread|resolv|gcc_s))\.so\.\d+")
NEWEST_HOST_VERSIONS = {"GLIBC": GLIBC, "GCC": (11, 0)}
# What the program and its libraries load at run time, relative to the system's library directory.
LOADED = ["librdkafka.so.1", "libcurl.so.4", "libgssapi_krb5.so.2", "ossl-modules/legacy.so", "sasl2/libgssapiv2.so"]
COMMON_LICENSES = Path("/usr/share/common-licenses")

NOTICE = """\
rookery is under the Apache License 2.0; see LICENSE.

It comes with the libraries below, taken from the packages of {system}. PACKAGE.copyright has the
notices and terms of each, and common-licenses has the texts that they refer to. The shared libraries in lib are
unmodified, and you can replace them. Files that end in .a are linked into bin/rookery. To get the source code of a
library, run `apt-get source SOURCE=VERSION`; https://snapshot.debian.org keeps Debian's earlier versions.

"""
METADATA = """\
Metadata-Version: 2.1
Name: rookery-server
Version: {version}
Summary: A Kafka-compatible server, with a pytest fixture and a context manager that start temporary clusters
License: Apache-2.0; the bundled libraries have their own licenses
Classifier: Framework :: Pytest
Classifier: Operating System :: POSIX :: Linux
Requires-Python: >=3.15
"""
ENTRY_POINTS = """\
[console_scripts]
rookery = rookery.__main__:main

[pytest11]
rookery = rookery.pytest_plugin
"""


def output(*command: str | Path) -> str:
    """The standard output, also of a command that failed."""
    if not shutil.which(command[0]):
        sys.exit(f"bundle: {command[0]} is missing. Build the archive and the wheel on Debian 12, with ./dev dist or ./dev wheel.")
    environment = {"PATH": os.environ["PATH"], "LC_ALL": "C"}  # without LD_LIBRARY_PATH and LD_PRELOAD
    return subprocess.run(command, capture_output=True, text=True, env=environment).stdout


def dependencies(file: Path) -> dict[str, Path]:
    """The libraries that the file needs, directly or not, except those of the host."""
    found = dict(re.findall(r"^\t(\S+) => (not found|\S+)", output("ldd", file), re.M))
    if missing := [name for name, path in found.items() if path == "not found"]:
        sys.exit(f"bundle: {file} needs {', '.join(missing)}. Run ./dev dist, which installs the packages.")
    return {name: Path(path) for name, path in found.items() if not HOST.fullmatch(name)}


def libraries(program: Path) -> dict[str, Path]:
    """The files to bundle, by their name in lib."""
    found = dependencies(program)
    system = found["libcrypto.so.3"].parent
    for name in LOADED:
        if not (system / name).exists():
            sys.exit(f"bundle: {system / name} is missing. Run ./dev dist, which installs the packages.")
        found.update({name: system / name, **dependencies(system / name)})
    return found


def host_versions(file: Path) -> list[tuple[str, tuple[int, ...]]]:
    """The symbol versions that the file needs from the host, such as ("GLIBC", (2, 34))."""
    needs = output("readelf", "--wide", "--version-info", file).partition("Version needs section")[2]
    versions = []
    for name in re.findall(r"Name: ((?:GLIBC|GCC)_\S+)", needs):
        library, _, number = name.replace("ABI_DT_RELR", "2.36").partition("_")
        if not re.fullmatch(r"[\d.]+", number):
            sys.exit(f"bundle: {file} needs {name}, which only this machine's glibc is sure to have.")
        versions.append((library, tuple(map(int, number.split(".")))))
    return versions


def check_portable(files: list[Path]) -> None:
    too_new = [f"{file} needs {library}_{'.'.join(map(str, number))}" for file in files
               for library, number in host_versions(file) if number > NEWEST_HOST_VERSIONS[library]]
    if too_new:
        sys.exit("\n".join(["bundle: the archive would not run with glibc 2.34:", *too_new,
                            "Build it on Debian 12. If this is Debian 12, see pack/README.md."]))


def package_of(file: Path) -> str:
    """dpkg knows a file of a merged /usr under only one of its two paths."""
    real = str(file.resolve())
    for path in real, real.removeprefix("/usr"):
        if owner := re.search(r"^([^\s:]+(?::\S+)?): /", output("dpkg-query", "--search", path), re.M):
            return owner[1]
    sys.exit(f"bundle: {file} is from no package, so its license is unknown. Remove it, so that Debian's library is used.")


def write_licenses(folder: Path, files: dict[str, Path]) -> None:
    (folder / "common-licenses").mkdir(parents=True)
    shutil.copyfile(ROOT / "LICENSE", folder / "LICENSE")
    for text in COMMON_LICENSES.iterdir():
        shutil.copyfile(text, folder / "common-licenses" / text.name)
    rows = [["FILE", "PACKAGE", "SOURCE=VERSION"]]
    for name, file in sorted(files.items()):
        package, source = output("dpkg-query", "--show", "--showformat=${Package} ${source:Package}=${source:Version}",
                                 package_of(file)).split()
        notices = Path("/usr/share/doc", package, "copyright")
        if not notices.exists():
            sys.exit(f"bundle: {notices} is missing. Reinstall {package} with its documentation.")
        shutil.copyfile(notices, folder / f"{package}.copyright")
        rows.append([name, package, source])
    system = output("sh", "-c", '. /etc/os-release && echo "$PRETTY_NAME"').strip()
    table = "".join(f"{name:28} {package:28} {source}\n" for name, package, source in rows)
    (folder / "README").write_text(NOTICE.format(system=system) + table)


def stage(prefix: Path, licenses: Path, options: argparse.Namespace) -> list[Path]:
    """Puts the programs into prefix/bin and their libraries into prefix/lib. Returns these files."""
    shared = libraries(options.program)
    programs = {prefix / "bin/rookery": options.program}
    if options.worker:
        programs[prefix / "bin/rookery-connect-worker"] = options.worker
        shared.update(dependencies(options.worker))
    files = {**programs, **{prefix / "lib" / name: file for name, file in shared.items()}}
    if options.kind == "archive":  # a wheel's tag names the glibc that it needs
        check_portable(list(files.values()))
    for target, source in files.items():
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(source, target)
    for program in programs:
        program.chmod(0o755)
    write_licenses(licenses, {**shared, **{file.name: file for file in options.static}})
    return list(files)


def owned_by_root(member: tarfile.TarInfo) -> tarfile.TarInfo:
    member.uid = member.gid = 0
    member.uname = member.gname = "root"
    member.mode = 0o755 if member.mode & 0o100 else 0o644
    return member


def archive(work: Path, options: argparse.Namespace) -> Path:
    top = work / f"rookery-{options.version}"
    for folder in "bin", "share":  # not the systemd unit and its setup, which have absolute paths
        shutil.copytree(options.installed / folder, top / folder, symlinks=True)
    stage(top, top / "licenses", options)
    file = work / f"{top.name}-linux-{platform.machine()}.tar.gz"
    with tarfile.open(file, "w:gz", compresslevel=6) as tar:
        tar.add(top, top.name, filter=owned_by_root)
    return file


def wheel(work: Path, options: argparse.Namespace) -> Path:
    """Its tag names the glibc that it needs, so pip can also build one for a newer system than Debian 12."""
    top, name = work / "wheel", f"rookery_server-{options.version}"
    info = top / f"{name}.dist-info"
    shutil.copytree(ROOT / "pack/python/rookery", top / "rookery", ignore=shutil.ignore_patterns("__pycache__"))
    files = stage(top / "rookery", info / "licenses", options)
    glibc = max(number for file in files for library, number in host_versions(file) if library == "GLIBC")
    tag = f"py3-none-manylinux_{glibc[0]}_{glibc[1]}_{platform.machine()}"
    (info / "METADATA").write_text(METADATA.format(version=options.version))
    (info / "WHEEL").write_text(f"Wheel-Version: 1.0\nGenerator: rookery\nRoot-Is-Purelib: false\nTag: {tag}\n")
    (info / "entry_points.txt").write_text(ENTRY_POINTS)
    file, record = work / f"{name}-{tag}.whl", ""
    with zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED, strict_timestamps=False) as packed:
        for member in sorted(path for path in top.rglob("*") if path.is_file()):
            data = member.read_bytes()
            digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
            record += f"{member.relative_to(top)},sha256={digest},{len(data)}\n"
            packed.write(member, member.relative_to(top))
        packed.writestr(f"{info.name}/RECORD", f"{record}{info.name}/RECORD,,\n")
    return file


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kind", choices=["archive", "wheel"])
    parser.add_argument("--version", required=True)
    parser.add_argument("--program", type=Path, required=True)
    parser.add_argument("--output", type=Path, required=True, help="the directory for the result")
    parser.add_argument("--static", type=Path, action="append", default=[], help="a library that is linked into the program")
    parser.add_argument("--installed", type=Path, help="for an archive: the prefix that `make install` has filled")
    parser.add_argument("--worker", type=Path, help="for an archive: the Connect worker")
    options = parser.parse_args()
    options.output.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=options.output) as work:
        file = (archive if options.kind == "archive" else wheel)(Path(work), options)
        print(file.replace(options.output / file.name).resolve())


if __name__ == "__main__":
    main()
