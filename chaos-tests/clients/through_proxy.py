"""Sends the requests that reverse proxies tend to break. None is retried.

Usage: through_proxy.py ADMIN_PASSWORD UPLOAD_MIB, with boto3's variables in the environment.
"""

import base64
import hashlib
import json
import os
import ssl
import sys
import uuid
from http.client import HTTPSConnection
from urllib.parse import quote, urlsplit

import boto3
from botocore.config import Config

URL = os.environ["AWS_ENDPOINT_URL"]
TLS = ssl.create_default_context(cafile=os.environ["AWS_CA_BUNDLE"])
PASSWORD = sys.argv[1]
RUN = uuid.uuid4().hex
FOLDER = f"/dav/common-files/{RUN}"
ODD_NAMES = ["a b+c", "50%25 %2F", "what?#;&=", "grün 日本", "[it's] {x}"]
MIB = 1 << 20


def connect():
    return HTTPSConnection(urlsplit(URL).netloc, context=TLS, timeout=60)


def send(method, path, status, body=None, headers=None):
    basic = base64.b64encode(f"admin:{PASSWORD}".encode()).decode()
    connection = connect()
    connection.request(method, path, body, {"Authorization": f"Basic {basic}", **(headers or {})})
    response = connection.getresponse()
    assert response.status == status, (method, path, response.status, response.read(1000))
    return response


def check_s3():
    s3 = boto3.client("s3", config=Config(retries={"total_max_attempts": 1}))
    s3.create_bucket(Bucket=RUN)
    metadata = {"user_id": "7", "app.version": "2"}
    for key in ODD_NAMES:
        s3.put_object(Bucket=RUN, Key=key, Body=key.encode(), Metadata=metadata)
        stored = s3.get_object(Bucket=RUN, Key=key)
        assert stored["Metadata"] == metadata, stored
        assert stored["Body"].read() == key.encode(), key


def check_moves():
    source = f"{FOLDER}/first"
    send("PUT", source, 201, b"moved")
    for name in ODD_NAMES:
        target = f"{FOLDER}/{quote(name)}"
        send("MOVE", source, 201, headers={"Destination": URL + target})
        assert send("GET", target, 200).read() == b"moved", name
        send("GET", source, 404)
        source = target


def check_upload(mib, headers):
    sent = hashlib.sha256()

    def pieces():
        for _ in range(mib):
            piece = os.urandom(MIB)
            sent.update(piece)
            yield piece

    path = f"{FOLDER}/{uuid.uuid4()}"
    send("PUT", path, 201, pieces(), headers)
    assert hashlib.file_digest(send("GET", path, 200), "sha256").digest() == sent.digest()


def text_frame(message):
    """Returns a client's frame, with a mask of zeros. Source: RFC 6455, section 5.2."""
    payload = json.dumps(message).encode().ljust(126)
    return b"\x81\xfe" + len(payload).to_bytes(2, "big") + bytes(4) + payload


def read_until(socket, wanted):
    received = b""
    for _ in range(20):
        received += socket.recv(MIB)
        if wanted in received:
            return received
    raise AssertionError(received)


def check_socket():
    info = {"AuthInfo": {"type": "credentials", "login": "admin", "password": PASSWORD}}
    token = json.load(send("POST", "/a/frontend/session", 200, json.dumps(info)))["JWT"]
    connection = connect()
    upgrade = {
        "Connection": "Upgrade",
        "Upgrade": "websocket",
        "Origin": URL,
        "Sec-WebSocket-Version": "13",
        "Sec-WebSocket-Key": base64.b64encode(os.urandom(16)),
    }
    connection.request("GET", "/ws/event", headers=upgrade)
    head = read_until(connection.sock, b"\r\n\r\n")
    assert head.startswith(b"HTTP/1.1 101"), head
    # The answer to the ping shows that the subscription has begun.
    ping = b"\x89\x84" + bytes(4) + b"echo"
    connection.sock.sendall(text_frame({"@type": "subscribe", "jwt": token}) + ping)
    read_until(connection.sock, b"echo")
    send("PUT", f"{FOLDER}/announced", 201, b"new")
    read_until(connection.sock, b"announced")


def main():
    send("MKCOL", FOLDER, 201)
    check_s3()
    check_moves()
    mib = int(sys.argv[2])
    check_upload(mib, {"Content-Length": mib * MIB})
    # Without a length, the body is sent in chunks.
    check_upload(2, {})
    check_socket()
    for path in ["/metrics", "/metrics?a", "//metrics", "/%6detrics", f"{URL}/metrics"]:
        send("GET", path, 404)


if __name__ == "__main__":
    main()
