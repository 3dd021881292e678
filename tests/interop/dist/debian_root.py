"""debian_root.py: a minimal Debian 12 root file system, made once by debootstrap."""
import os
import subprocess
from pathlib import Path

CACHE = Path(os.environ.get("ROOKERY_TEST_CACHE", Path.home() / ".cache/rookery-tests"))


def run(*command):
    return subprocess.check_output(command, text=True, stdin=subprocess.DEVNULL)


def cached(folder, make):
    if not folder.exists():
        new = folder.with_name(f"{folder.name}.{os.urandom(4).hex()}")  # PIDs repeat in namespaces
        new.parent.mkdir(parents=True, exist_ok=True)
        make(new)
        new.rename(folder)
    return folder


def bare_debian():
    return cached(CACHE / "debian/bare", lambda new: run("debootstrap", "--variant=minbase", "bookworm", new))


def fill_debian(root):
    run("cp", "-a", bare_debian(), root)
