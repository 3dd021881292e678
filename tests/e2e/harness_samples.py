"""Cases that test_harness.py runs. Most of them fail on purpose."""
import os
import subprocess
import threading
import time

import pytest


def test_plain(number=1):
    assert number == 1


def test_checks(check):
    check("first", True)
    check.equal("second", 1, 2)
    check("third", True, "detail")


def test_exception(check):
    check("before", True)
    raise ValueError("broken")


def test_fixture_error(no_such_fixture):
    pass


def test_thread():
    thread = threading.Thread(target=lambda: 1 / 0)
    thread.start()
    thread.join()


def test_crash():
    os._exit(3)


def test_skip():
    pytest.skip("it needs a loop device")


@pytest.mark.long
def test_hang(namespace, check, folder=""):
    subprocess.run(["mount", "-t", "tmpfs", "none", folder + "/mount"], check=True)
    daemon = subprocess.Popen(["flock", folder + "/lock", "sh", "-c", "echo; sleep 600"], stdout=subprocess.PIPE, start_new_session=True)
    check("started", daemon.stdout.readline())
    time.sleep(600)
