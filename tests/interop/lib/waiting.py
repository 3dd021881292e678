"""waiting.py: how a suite waits. It polls for a condition; the time limit only guards against a hang."""
import glob
import os
import time
from pathlib import PosixPath

TIMING = bool(os.environ.get("ROOKERY_TIMING"))  # bounds on elapsed time are asserted; .ci/explore sets it, the gate does not


def until(condition, seconds=120, pause=0.02):
    """Calls condition until it returns a true value or the time is over; returns its last result.

    Only a call that began after the time was over can fail the wait, because a call can itself take that long.
    """
    end = time.monotonic() + seconds
    while True:
        last = time.monotonic() >= end
        if (result := condition()) or last:
            return result
        time.sleep(pause)


class LivePath(PosixPath):
    """A folder that a running server changes. Path.glob raises an error if a subfolder is removed during the search."""

    def glob(self, pattern):
        return (self / name for name in glob.glob(pattern, root_dir=self, recursive=True, include_hidden=True))

    def rglob(self, pattern):
        return self.glob("**/" + pattern)
