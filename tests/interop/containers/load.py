"""load.py: librdkafka producing with acks=all in the background, and the check that nothing acknowledged is lost."""
import os
import subprocess
import sys

import stream
from container import write

TOPIC, PARTITIONS = "load", 3


class Load:
    def __init__(self, folder, bootstrap, number=1):
        self.path = os.path.join(folder, f"acknowledged.{number}")
        self.producer = subprocess.Popen(
            [sys.executable, stream.__file__, "produce", bootstrap, TOPIC, str(PARTITIONS), str(number), self.path, "1000",
             "200", "500"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def finish(self, report, what):
        write(self.path + ".stop", "")
        output = self.producer.communicate(timeout=400)[0].strip()
        report.check(f"{what}: every record was acknowledged", self.producer.returncode == 0, output)

    def verify(self, report, what, bootstrap, *others):
        """others: the other loads that have written to the topic."""
        for partition in range(PARTITIONS):
            command = [sys.executable, stream.__file__, "check", bootstrap, TOPIC, str(partition),
                       *(load.path for load in (self, *others))]
            done = subprocess.run(command, capture_output=True, text=True, timeout=400)
            report.check(f"{what}: partition {partition} lost nothing",
                         done.returncode == 0 and not done.stdout.startswith("acknowledged 0 "),
                         done.stdout.strip() or done.stderr[-300:])
