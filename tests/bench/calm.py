"""calm.py - a measurement begins when the disk rests."""
import os
import tempfile
import time


def calm(folder, seconds, patience=300):
    """The disk may be busy with what it was given for long after it has answered: until it syncs quickly for so many seconds."""
    end, since = time.monotonic() + patience, time.monotonic()
    with tempfile.TemporaryFile(dir=folder) as f:
        while time.monotonic() < min(end, since + seconds):
            begun = time.monotonic()
            os.pwrite(f.fileno(), bytes(4096), 0)
            os.fsync(f.fileno())
            since = time.monotonic() if time.monotonic() - begun > 0.01 else since
            time.sleep(0.005)
