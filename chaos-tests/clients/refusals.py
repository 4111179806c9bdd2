"""Uploads with libraries that send a whole body before they read, or sign in only after a 401.

Over TLS, SSL_CERT_FILE names the node's certificate.
"""

import os
import urllib.error
import urllib.request
from pathlib import Path

from scene import NODES, main, new_user, run, write

SOURCES = Path(__file__).resolve().parent / "uploads"
CERTIFICATE = os.environ["SSL_CERT_FILE"] if NODES[0].startswith("https:") else None
STATUSES = {
    "/dav/personal-files/a": 201,
    "/dav/personal-files/missing/a": 409,
    "/remote.php/webdav/personal-files/b": 201,
    "/dav/no-workspace/a": 404,
}


def check(upload):
    """`upload` takes a login, a password and addresses, and returns the statuses as text."""
    for length in [2 << 20, 40 << 20]:
        user, body = new_user(), os.urandom(length)
        write("body", body)
        printed = upload(user.login, user.password, *(NODES[0] + path for path in STATUSES))
        assert printed.split() == [str(status) for status in STATUSES.values()], (length, printed)
        for path in (path for path, status in STATUSES.items() if status == 201):
            assert user.send("GET", path) == body, path


def python():
    def put(login, password, url):
        passwords = urllib.request.HTTPPasswordMgrWithDefaultRealm()
        passwords.add_password(None, url, login, password)
        opener = urllib.request.build_opener(urllib.request.HTTPBasicAuthHandler(passwords))
        request = urllib.request.Request(url, Path("body").read_bytes(), method="PUT")
        try:
            return opener.open(request, timeout=120).status
        except urllib.error.HTTPError as refusal:
            return refusal.code

    check(lambda login, password, *urls: " ".join(str(put(login, password, it)) for it in urls))


def java(client):
    options = ["-cp", run("webdav-libraries").strip() + "/jars/*"]
    if CERTIFICATE:
        store = ["-keystore", "trust", "-storepass", "secret"]
        run("keytool", "-importcert", "-noprompt", "-file", CERTIFICATE, *store)
        options += ["-Djavax.net.ssl.trustStore=trust", "-Djavax.net.ssl.trustStorePassword=secret"]
    check(lambda *words: run("java", *options, SOURCES / "Upload.java", client, *words))


def node():
    if CERTIFICATE:
        os.environ["NODE_EXTRA_CA_CERTS"] = CERTIFICATE
    folder = run("webdav-libraries").strip()
    check(lambda *words: run("node", SOURCES / "upload.mjs", folder, *words))


def curl():
    os.environ["CURL_CA_BUNDLE"] = CERTIFICATE

    def put(login, password, url):
        options = "--silent --show-error --http2 -T body -o answer -w %{http_code}"
        return run("curl", *options.split(), "-u", f"{login}:{password}", url)

    check(lambda login, password, *urls: " ".join(put(login, password, it) for it in urls))


main(python, java, node, curl)
