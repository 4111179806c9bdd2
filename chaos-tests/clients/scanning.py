"""Syncs a folder with blocked files, while a real clamd runs, hangs and is gone."""

import json
import signal
import socket
import subprocess
import time
from pathlib import Path

from desktops import Desktop
from scene import NODES, main, new_user, run, write

MARKER = b"skepmarkerforthescanner"
# The manual's settings, for files of up to 1 MiB.
LIMITS = "AlertExceedsMax yes\nAlertEncrypted yes\nMaxFileSize 1M\nMaxScanSize 1M\n"


def start_clamd(folder):
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    write(folder / "own.ndb", f"Skep.Test.Marker:0:*:{MARKER.hex()}\n".encode())
    lines = f"Foreground yes\nDatabaseDirectory {folder}\nTCPAddr 127.0.0.1\nTCPSocket {port}\n"
    write(folder / "clamd.conf", (lines + LIMITS).encode())
    clamd = subprocess.Popen(["clamd", "-c", folder / "clamd.conf"], stdout=subprocess.DEVNULL)
    return clamd, f"127.0.0.1:{port}"


def wait_for(what, holds):
    for _attempt in range(300):
        if holds():
            return
        time.sleep(0.1)
    raise AssertionError(f"waited for {what}")


def sync_beside(desktop, stage, refused):
    """Syncs while the server refuses some files. Uploads go on, and nothing is removed."""
    before = desktop.files()
    for name in ["a", "z"]:
        desktop.write(f"{name}-{stage}.txt", stage.encode())
    desktop.sync(succeeds=None)
    for name in ["a", "z"]:
        desktop.user.stat(f"personal-files/{name}-{stage}.txt")
    desktop.sync(succeeds=None)
    after = desktop.files()
    assert before.items() <= after.items(), f"{desktop.program} changed {before} to {after}"
    for name in refused:
        desktop.user.stat(f"personal-files/{name}")
        assert after.get(name) == before.get(name), name


def beside_a_scanner(program, binary, config):
    def skep(*words, succeeds=True):
        return run(binary, *words, "--config", config, succeeds=succeeds)

    clamd, address = start_clamd(Path("clamd").absolute())
    try:
        wait_for("clamd", lambda: "works:" in skep("scan", "test", address, succeeds=None))
        assert "files of up to 1023" in skep("scan", "enable", address)
        user = new_user()
        desktop = Desktop("one", program, user, NODES[0])
        for name in ["a.txt", "edited.txt", "z.txt"]:
            user.put(f"personal-files/{name}", b"first")
        desktop.write("own.txt", b"my " + MARKER)
        desktop.sync()

        user.put("personal-files/edited.txt", MARKER)
        user.put("personal-files/m-infected.txt", MARKER)
        user.put("personal-files/m-unread.bin", bytes(2 << 20))
        for name in ["b.txt", "y.txt"]:
            user.put(f"personal-files/{name}", b"second")
        sync_beside(desktop, "running", ["edited.txt", "m-infected.txt", "m-unread.bin", "own.txt"])
        assert desktop.files()["b.txt"] == desktop.files()["y.txt"] == b"second"

        def findings():
            return json.loads(skep("scan", "status", "--json"))["Findings"]

        wait_for("the findings", lambda: len(findings()) == 3)
        assert "m-unread.bin" in skep("scan", "status")
        for stage, fault in [("hung", signal.SIGSTOP), ("gone", signal.SIGKILL)]:
            copy = f"/dav/personal-files/x{stage}"
            user.send("COPY", "/dav/personal-files/a.txt", Destination=copy)
            clamd.send_signal(fault)
            user.put(f"personal-files/m-{stage}.txt", MARKER)
            wait_for("a warning", lambda: "virus scanner" in skep("status", succeeds=None))
            sync_beside(desktop, stage, [f"m-{stage}.txt"])
            assert desktop.files()[f"x{stage}"] == b"first", "a scanned file still arrives"

        (found,) = (it for it in findings() if it["Path"].endswith("m-infected.txt"))
        skep("scan", "release", found["Id"], "--yes")
        assert user.send("GET", "/dav/personal-files/m-infected.txt") == MARKER
        skep("scan", "disable")
        assert user.send("GET", "/dav/personal-files/z-gone.txt") == b"gone"
    finally:
        clamd.kill()
        clamd.wait()


main(beside_a_scanner)
