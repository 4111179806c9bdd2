"""Mirrors the bucket `data` of a new MinIO to Skep with mc: directly, and over a slow line."""

import os
import random
import socket
import subprocess
import threading
import time
from contextlib import contextmanager, suppress
from urllib.parse import urlsplit

from bucket_case import ACCESS, ENDPOINT, OTHER, SECRET, InBucket, connect

KEYS = [
    "cafe\u0301.jpg", "u\u0308ber/o\u0308/x", "\u1112\u1161\u11ab.txt", "\u212b", "/leading/slash",
    " spaces /at the ends ", "plus+and%20percent%", "q?a=1&b#c", "<tag>\"'", "back\\slash", "dot.",
    "...", ".hidden", "CON", "Case", "case", "a-b", "a/b", "a0", "名前/😀", "~$lock.docx",
    "x" * 255, "deep/" * 40 + "key", "12:30;*|", "a/recycle_bin/b",
]
TWINS = ["twins/e\u0301", "twins/\u00e9"]
LINE_BYTES_PER_SECOND = 250_000
LINE_DELAY_SECONDS = 0.1


def mc(*arguments):
    ran = subprocess.run(["mc", *arguments], capture_output=True, text=True, check=False)
    assert ran.returncode == 0 and not ran.stderr, ran
    return ran.stdout


@contextmanager
def minio():
    with socket.create_server(("127.0.0.1", 0)) as probe:
        host, port = probe.getsockname()
    settings = {"MINIO_ROOT_USER": ACCESS, "MINIO_ROOT_PASSWORD": SECRET, "MINIO_UPDATE": "off",
                "MINIO_BROWSER": "off", "MINIO_CI_CD": "1"}
    command = ["minio", "server", "--quiet", "--address", f"{host}:{port}", "minio"]
    with subprocess.Popen(command, env=os.environ | settings) as server:
        try:
            yield f"http://{host}:{port}"
        finally:
            server.kill()


class SlowLine:
    """A relay to Skep, whose connections share one narrow line."""

    def __init__(self):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.endpoint = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        self.line = threading.Lock()
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        skep = urlsplit(ENDPOINT)
        for _ in range(1000):
            near = self.listener.accept()[0]
            far = socket.create_connection((skep.hostname, skep.port))
            for ends in [(near, far), (far, near)]:
                threading.Thread(target=self.carry, args=ends, daemon=True).start()

    def carry(self, source, target):
        with suppress(OSError):
            while piece := source.recv(65536):
                time.sleep(LINE_DELAY_SECONDS)
                with self.line:
                    time.sleep(len(piece) / LINE_BYTES_PER_SECOND)
                target.sendall(piece)
            target.shutdown(socket.SHUT_WR)


def contents(bucket):
    keys = [item["Key"] for item in bucket.list_objects_v2().get("Contents", [])]
    answers = ((key, bucket.get_object(Key=key)) for key in keys)
    return {key: (it["Body"].read(), it["ContentType"], it["Metadata"]) for key, it in answers}


def mirror(old, endpoint, large_bytes):
    new = InBucket(OTHER, "data")
    old.put_object(Key="la\u0308rge", Body=random.Random(1).randbytes(large_bytes))
    mc("alias", "set", "new", endpoint, ACCESS, SECRET, "--api", "s3v4")
    mc("mirror", "old/data", "new/data")
    mc("mirror", "--overwrite", "--remove", "old/data", "new/data")
    differences = mc("diff", "old/data", "new/data")
    assert not differences, differences
    had, has = contents(old), contents(new)
    assert has == had, ascii([key for key in had | has if had.get(key) != has.get(key)])
    assert new.get_object(Key="/leading/slash")["Body"].read() == b"/leading/slash"
    mc("rm", "--recursive", "--force", "new/data")
    assert not contents(new)


def main():
    with minio() as endpoint:
        mc("alias", "set", "old", endpoint, ACCESS, SECRET, "--api", "s3v4")
        old = InBucket(connect(endpoint), "data")
        old.create_bucket()
        for key in KEYS + TWINS:
            old.put_object(Key=key, Body=key.encode(), ContentType="text/x-a", Metadata={"a": "b"})
        old.put_object(Key="empty", Body=b"")
        mirror(old, ENDPOINT, 70_000_000)
        mirror(old, SlowLine().endpoint, 3_000_000)


if __name__ == "__main__":
    main()
