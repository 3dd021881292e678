"""postgres_server.py: runs PostgreSQL."""
import glob
import os
import shutil
import subprocess

from waiting import until


class PostgresServer:
    """PostgreSQL with logical decoding, in the current directory. Every role may log in without a password."""

    def __init__(self, port: int) -> None:
        self.port, self.data = port, os.path.abspath(f"postgres-{port}")
        self.bin = os.environ.get("POSTGRES_BIN") or max(glob.glob("/usr/lib/postgresql/*/bin"))
        self.user = {"user": "postgres", "group": "postgres"} if os.geteuid() == 0 else {}
        os.mkdir(self.data, 0o700)
        if self.user:
            os.chmod(".", 0o755)
            shutil.chown(self.data, "postgres")
        subprocess.run([self.bin + "/initdb", "-N", "-A", "trust", "-U", "postgres", "-E", "UTF8", "--locale=C.UTF-8", "-D",
                        self.data], check=True, capture_output=True, **self.user)
        self.start()

    def start(self, *more: str) -> None:
        settings = ["listen_addresses=127.0.0.1", "wal_level=logical", "max_replication_slots=64", "max_wal_senders=64",
                    "max_connections=200", "fsync=off", "timezone=UTC", "dynamic_shared_memory_type=mmap", *more]
        with open(self.data + ".log", "a") as log:
            self.process = subprocess.Popen([self.bin + "/postgres", "-D", self.data, "-p", str(self.port), "-k", "",
                                             *(f"--{s}" for s in settings)], stdout=log, stderr=log, **self.user)
        assert until(lambda: subprocess.run([self.bin + "/pg_isready", "-qh", "127.0.0.1", "-p", str(self.port), "-U",
                                             "postgres"]).returncode == 0)

    def crash(self) -> None:
        """Ends all its processes without a checkpoint, so that the next start recovers from the WAL."""
        self.process.send_signal(3)
        self.process.wait()

    def psql(self, database: str = "postgres") -> list[str]:
        return [self.bin + "/psql", "-XqAt", "-v", "ON_ERROR_STOP=1", "-h", "127.0.0.1", "-p", str(self.port), "-U", "postgres",
                database]

    def sql(self, text: str, database: str = "postgres") -> str:
        done = subprocess.run(self.psql(database), input=text, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()
