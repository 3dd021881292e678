"""The fixtures of the suites that put a node on a file system image."""
import os

import pytest

from disk_image import Disk, missing
from node import Node


@pytest.fixture
def loop_device(namespace, scratch):
    """Skips the case unless it can mount an image."""
    try:
        Disk(scratch, "probe", 8).umount()
    except OSError:
        pytest.skip("it needs root, a loop device and mkfs.ext4")


@pytest.fixture(params=["ext4", "xfs"])
def fs(request, loop_device):
    """Runs the case with each file system, and skips those that this machine lacks."""
    if why := missing(request.param):
        pytest.skip(why)
    return request.param


@pytest.fixture
def start_node_on(loop_device, start_node):
    """start_node_on(disk, *config_lines): a running node with its log directory on that disk."""
    def start(disk, *lines):
        data = os.path.join(disk.at, "data")
        node = start_node(f"log.dirs={data}", *lines)
        node.data = data
        return node
    return start


def pytest_exception_interact():
    """Prints the end of the latest node's log when a case raises an exception."""
    for node in Node.all[-1:]:
        print(f"# the node {'runs' if node.runs() else 'is gone'}; the end of its log:\n{node.words()[-1500:]}")
