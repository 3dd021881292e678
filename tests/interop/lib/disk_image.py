"""disk_image.py: a disk whose power can be cut: an ext4, XFS or btrfs image on a loop device.

Power goes with the file system's shutdown ioctl, which stops it without letting its journal out: what was not
synced is lost, as with the plug pulled. btrfs has that ioctl since Linux 6.19.
"""
import fcntl
import os
import shutil
import signal
import struct
import subprocess
import time

FS_IOC_SHUTDOWN, NOLOGFLUSH = 0x8004587d, 2

# For each file system: the command that makes it, and the smallest size in MiB that the command accepts.
FILE_SYSTEMS = {
    "ext4": (["mkfs.ext4", "-q", "-F"], 8),
    "xfs": (["mkfs.xfs", "-q", "-f"], 300),
    "btrfs": (["mkfs.btrfs", "-q", "-f"], 128),
}


def missing(fs):
    """The capability that this machine lacks to make and mount the file system, or None."""
    if os.geteuid() != 0:
        return "it needs root and a loop device"
    if not shutil.which(FILE_SYSTEMS[fs][0][0]):
        return f"it needs {FILE_SYSTEMS[fs][0][0]}"
    with open("/proc/filesystems") as f:
        known = fs in f.read().split()
    if not known and not os.path.isdir(f"/lib/modules/{os.uname().release}/kernel/fs/{fs}"):
        return f"it needs a kernel with {fs}"
    return None


def run(*argv):
    got = subprocess.run(argv, capture_output=True, text=True)
    if got.returncode:
        raise OSError(f"{' '.join(argv)}: {got.stderr.strip() or got.returncode}")
    return got.stdout


class Disk:
    def __init__(self, folder, name, mib=400, fs="ext4", mkfs_options=(), image=None, sector=None):
        """A sparse image of at least `mib` MiB, mounted at folder/name. It is stored in `image`, or beside the mount point.

        sector: the device's logical sector size in bytes, if it is not 512."""
        mkfs, least_mib = FILE_SYSTEMS[fs]
        self.fs, self.sector = fs, sector
        self.image, self.at = image or os.path.join(folder, name + ".img"), os.path.join(folder, name)
        os.makedirs(self.at, exist_ok=True)
        with open(self.image, "wb") as f:
            f.truncate(max(mib, least_mib) << 20)
        run(*mkfs, *mkfs_options, self.image)
        self.mount()

    def mount(self):
        if self.sector is None:
            run("mount", "-o", "loop", self.image, self.at)
            return
        device = run("losetup", "--find", "--show", "--sector-size", str(self.sector), self.image).strip()
        try:
            run("mount", device, self.at)
        finally:
            run("losetup", "--detach", device)  # takes effect when it is unmounted

    def umount(self):
        for _ in range(50):
            if subprocess.run(["umount", self.at], capture_output=True).returncode == 0:
                return
            time.sleep(0.1)
        run("umount", self.at)

    def cut(self, *servers):
        """servers: whose disk it is. They are stopped first, for a sync that is under way while the journal is given up may
        be told by Linux that it has succeeded, which no plug that is pulled tells."""
        for s in filter(None, servers):
            s.send_signal(signal.SIGSTOP)
        fd = os.open(self.at, os.O_RDONLY)
        fcntl.ioctl(fd, FS_IOC_SHUTDOWN, struct.pack("I", NOLOGFLUSH))
        os.close(fd)
