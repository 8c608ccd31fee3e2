"""Real S3 servers on loopback, SeaweedFS and rclone, and an environment in which no client can reach any other."""

import json
import os
import shutil
from pathlib import Path
from typing import TYPE_CHECKING

import boto3
import pytest
from botocore.exceptions import BotoCoreError, ClientError

from tests.harness.nodes import free_ports, until
from typed_raft.launcher.process import NodeProcess

if TYPE_CHECKING:
    from types_boto3_s3 import S3Client

WEED = os.environ.get("WEED") or shutil.which("weed")
RCLONE = os.environ.get("RCLONE") or shutil.which("rclone")
BUCKET = "backups"
KEY, SECRET = "dummy-key", "dummy-secret"
READER = "dummy-reader"
"""The access key of a user that can only read and list."""


def use_endpoint(monkeypatch: pytest.MonkeyPatch, port: int) -> None:
    """Point all S3 clients, also those of child processes, at this loopback port, with dummy credentials."""
    for name in [each for each in os.environ if each.startswith("AWS_") or each.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    for name, value in {
        "AWS_ENDPOINT_URL": f"http://127.0.0.1:{port}",
        "AWS_ACCESS_KEY_ID": KEY,
        "AWS_SECRET_ACCESS_KEY": SECRET,
        "AWS_DEFAULT_REGION": "us-east-1",
        "AWS_EC2_METADATA_DISABLED": "true",
        "AWS_CONFIG_FILE": os.devnull,
        "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
    }.items():
        monkeypatch.setenv(name, value)


class S3Server(NodeProcess):
    """A server with the bucket `BUCKET`, which keeps its data when it is started again."""

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        directory.mkdir()
        self._ports = free_ports(8)
        self.port = self._ports[0]
        users = {KEY: ["Admin", "Read", "List", "Write"], READER: ["Read", "List"]}
        identities = [
            {"name": key, "credentials": [{"accessKey": key, "secretKey": SECRET}], "actions": actions}
            for key, actions in users.items()
        ]
        (directory / "users.json").write_text(json.dumps({"identities": identities}))

    def client(self) -> "S3Client":
        session = boto3.Session(KEY, SECRET, region_name="us-east-1")
        client: S3Client = session.client("s3", endpoint_url=f"http://127.0.0.1:{self.port}")
        return client

    def start(self) -> None:
        """Start the server, and wait until it accepts writes."""
        self._spawn_server()
        self._wait_for_writes()

    def _spawn_server(self) -> None:
        assert WEED is not None
        names = [f"{part}.port{kind}" for part in ("s3", "master", "volume", "filer") for kind in ("", ".grpc")]
        options = (
            *("-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-dir=.", "-volume.max=20"),
            *("-master.volumeSizeLimitMB=100", "-volume.minFreeSpace=1MiB", "-volume.preStopSeconds=0"),
            *("-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock"),
            *("-s3", "-s3.config=users.json", "-s3.port.iceberg=0"),
            *(f"-{name}={port}" for name, port in zip(names, self._ports, strict=True)),
        )
        self.spawn((WEED, "server", *options), {"HOME": str(self.directory)}, self.directory)

    def _wait_for_writes(self) -> None:
        client = self.client()

        def accepts_writes() -> bool:
            assert self.is_running, self.output
            try:
                if not client.list_buckets()["Buckets"]:
                    client.create_bucket(Bucket=BUCKET)
                client.put_object(Bucket=BUCKET, Key="ready/file", Body=b"x" * 10_000)
            except BotoCoreError, ClientError:
                return False
            return True

        until(accepts_writes, "the S3 server does not start", 180)
        client.close()


class RcloneServer(S3Server):
    """`rclone serve s3`, which ignores `If-None-Match`, and has no `READER`."""

    def _spawn_server(self) -> None:
        assert RCLONE is not None
        (self.directory / "buckets").mkdir(exist_ok=True)
        options = (f"--config={os.devnull}", f"--addr=127.0.0.1:{self.port}", f"--auth-key={KEY},{SECRET}")
        self.spawn((RCLONE, "serve", "s3", *options, "buckets"), {"HOME": str(self.directory)}, self.directory)
