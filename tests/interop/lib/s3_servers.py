"""Other real S3 servers from conda-forge, with the interface of Minio. Both ignore the checksum x-amz-checksum-crc32c.

Start them only in a network namespace."""
import json

from minio import ACCESS_KEY, SECRET_KEY, Minio, install
from waiting import until


class SeaweedFS(Minio):
    program, package, checks_crc = "weed", "seaweedfs", False

    def command(self):
        identities = self.folder / "s3.json"
        identities.write_text(json.dumps({"identities": [{"name": "test", "actions": ["Admin", "Read", "Write", "List"],
                                                          "credentials": [{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}]}]}))
        return [install(self.program, self.package), "server", f"-dir={self.folder / 'data'}", f"-ip={self.host}", "-master.telemetry=false",
                "-master.volumeSizeLimitMB=256", "-volume.max=50", "-s3", f"-s3.port={self.port}", f"-s3.config={identities}"]

    def start(self):
        """The bucket exists before a volume can take objects."""
        super().start()
        assert until(lambda: self.request("PUT", "/ready", bytes(10000))[0] == 200, 90), (self.folder / "out").read_text()
        self.delete("ready")
        return self


class Rclone(Minio):
    program, package, checks_crc = "rclone", "rclone", False

    def command(self):
        return [install(self.program, self.package), "serve", "s3", f"--addr={self.host}:{self.port}", f"--auth-key={ACCESS_KEY},{SECRET_KEY}",
                self.folder / "data"]


SERVERS = {"minio": Minio, "seaweedfs": SeaweedFS, "rclone": Rclone}
