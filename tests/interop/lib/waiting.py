"""waiting.py: how a suite waits. It polls for a condition; the time limit only guards against a hang."""
import glob
import os
import time
from pathlib import PosixPath

TIMING = bool(os.environ.get("ROOKERY_TIMING"))  # bounds on elapsed time are asserted; .ci/explore sets it, the gate does not


def until(condition, seconds=120, pause=0.02):
    """Calls condition until it returns a true value or the time is over; returns its last result."""
    end = time.monotonic() + seconds
    while not (result := condition()) and time.monotonic() < end:
        time.sleep(pause)
    return result


class LivePath(PosixPath):
    """A folder that a running server changes. Path.glob raises an error if a subfolder is removed during the search."""

    def glob(self, pattern):
        return (self / name for name in glob.glob(pattern, root_dir=self, recursive=True, include_hidden=True))

    def rglob(self, pattern):
        return self.glob("**/" + pattern)
