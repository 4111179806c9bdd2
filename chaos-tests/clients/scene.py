"""The users, folders and programs of a scenario.

NODES lists the addresses of the nodes, and PASSWORD is the administrator's.
"""

import base64
import json
import os
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
import uuid
from pathlib import Path

NODES = os.environ["NODES"].split()


class User:
    """An account that sends requests to the last node."""

    def __init__(self, login, password, id=None):
        self.login, self.password, self.id = login, password, id

    def send(self, method, path, body=None, **headers):
        basic = base64.b64encode(f"{self.login}:{self.password}".encode()).decode()
        headers.update({"Authorization": f"Basic {basic}", "Idempotency-Key": uuid.uuid4().hex})
        request = urllib.request.Request(NODES[-1] + path, body, headers, method=method)
        for attempts_left in reversed(range(20)):
            try:
                with urllib.request.urlopen(request, timeout=120) as answer:
                    return answer.read()
            except urllib.error.HTTPError as error:
                if error.code != 503 or not attempts_left:
                    raise AssertionError(f"{method} {path}: {error.read()}") from error
                time.sleep(int(error.headers.get("Retry-After", 1)))

    def call(self, method, path, message=None):
        body = None if message is None else json.dumps(message).encode()
        return json.loads(self.send(method, path, body))

    def put(self, path, content):
        self.send("PUT", f"/a/skep/files/{path}", content)

    def stat(self, path):
        return self.call("GET", f"/a/tree/stat/{path}")["Node"]


ADMIN = User("admin", os.environ["PASSWORD"])


def new_user():
    """Creates a user whose password is a personal token."""
    login = f"user-{uuid.uuid4().hex[:8]}"
    made = ADMIN.call("PUT", f"/a/user/{login}", {})
    token = {"AccessToken": "-"}
    # Some programs would take a leading dash for an option.
    while token["AccessToken"].startswith("-"):
        token = ADMIN.call("POST", "/a/auth/token/personal", {"UserLogin": login, "Label": "test"})
    return User(login, token["AccessToken"], made["Uuid"])


def run(*words, succeeds=True, **options):
    """Runs a program and returns its output. With `succeeds=None`, any result is accepted."""
    ran = subprocess.run(words, capture_output=True, text=True, timeout=3000, **options)
    assert succeeds in (None, ran.returncode == 0), f"{words}\n{ran.stdout}{ran.stderr[-8000:]}"
    return ran.stdout + ran.stderr


def write(path, content, mtime=None):
    path = Path(path)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)
    if mtime is not None:
        os.utime(path, (mtime, mtime))


def files(folder):
    """Returns the contents of a tree by their paths, without the programs' own hidden files."""
    found = (path for path in Path(folder).rglob("[!.]*") if path.is_file())
    return {str(path.relative_to(folder)): path.read_bytes() for path in found}


def assert_equal(one, other):
    different = sorted(name for name in {*one, *other} if one.get(name) != other.get(name))
    assert not different, f"{different} differ between {sorted(one)} and {sorted(other)}"


def main(*scenarios):
    """Runs the scenario that the arguments name, in a new folder that is also the home folder."""
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        os.environ["HOME"] = folder
        {one.__name__: one for one in scenarios}[sys.argv[1]](*sys.argv[2:])
