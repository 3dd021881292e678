"""remote.py: a stand-in for ssh. The test carries out each command, because only it can restart its servers."""
import os
import threading
import time
from collections.abc import Callable
from pathlib import Path

SSH = """#!/bin/sh
request={folder}/$$
echo "$*" > "$request.new" && mv "$request.new" "$request.request"
until [ -s "$request.status" ]; do sleep 0.05; done
exit "$(cat "$request.status")"
"""


class Remote:
    """Calls handle(host, words) in a thread for each `ssh [USER@]HOST WORDS...`. A false result fails the command."""

    def __init__(self, handle: Callable[[str, list[str]], object]) -> None:
        self.handle, self.folder = handle, Path("remote").absolute()
        self.folder.mkdir(exist_ok=True)
        threading.Thread(target=self.serve, daemon=True).start()

    @staticmethod
    def install(folder: str) -> None:
        """Writes the program ssh into a folder of the PATH."""
        Path(folder, "ssh").write_text(SSH.format(folder=Path("remote").absolute()))
        os.chmod(Path(folder, "ssh"), 0o755)

    def serve(self) -> None:
        while self.folder.exists():
            for request in self.folder.glob("*.request"):
                host, *words = request.read_text().split()
                request.unlink()
                threading.Thread(target=self.respond, args=(request, host.rpartition("@")[2], words), daemon=True).start()
            time.sleep(0.05)

    def respond(self, request: Path, host: str, words: list[str]) -> None:
        request.with_suffix(".status").write_text("0" if self.handle(host, words) else "1")
