"""Receives webhooks, checks them with `standardwebhooks`, and replays them into a tree.

It prints its address, and reads the secret from the file that its argument names. A GET returns
what it has seen. After a GET of /hold, it takes the next post but never answers it. After a GET
of /slow, it needs 0.25 s for each change, also for one that it has seen.
"""

import json
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from standardwebhooks import Webhook

LOCK = threading.Lock()
SEEN = {"tree": {}, "faults": [], "repeats": 0, "tests": 0, "held": 0, "holds": 0, "slow": 0}
POSITIONS = []


def replay(change):
    position = [int(part) for part in change["id"].split(".")]
    if POSITIONS and position <= POSITIONS[-1]:
        assert position in POSITIONS, f"out of order: {change}"
        SEEN["repeats"] += 1
        return
    POSITIONS.append(position)
    tree, kind, path = SEEN["tree"], change["kind"], change["path"]
    assert (path in tree) == (kind not in ("create", "move")), f"does not fit the tree: {change}"
    if kind in ("move", "delete"):
        old = change.get("from", path)
        for member in [it for it in tree if it == old or it.startswith(old + "/")]:
            size = tree.pop(member)
            if kind == "move":
                tree[path + member.removeprefix(old)] = size
    else:
        tree[path] = change.get("size")


def receive(body, headers):
    message = Webhook(Path(sys.argv[1]).read_text()).verify(body, headers)
    if message["type"] == "test":
        SEEN["tests"] += 1
        return
    for change in message["data"]["changes"]:
        replay(change)


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["content-length"]))
        with LOCK:
            try:
                receive(body, dict(self.headers))
            except Exception as error:
                SEEN["faults"].append(repr(error))
            is_held = SEEN["held"] < SEEN["holds"]
            SEEN["held"] += is_held
        time.sleep(SEEN["slow"] * body.count(b'"kind":') / 4)
        if is_held:
            self.rfile.read()
        else:
            self.answer(b"")

    def do_GET(self):
        with LOCK:
            SEEN["holds"] += self.path == "/hold"
            SEEN["slow"] |= self.path == "/slow"
            self.answer(json.dumps(SEEN).encode())

    def answer(self, body):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
print(f"http://127.0.0.1:{server.server_port}", flush=True)
server.serve_forever()
