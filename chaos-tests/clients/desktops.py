"""Syncs all workspaces of a user with the command-line clients of Nextcloud and ownCloud."""

import itertools
import os
import re
import signal
import subprocess
from pathlib import Path

from scene import ADMIN, NODES, assert_equal, files, main, new_user, run, write

# The clients upload a file of more than 10 MB in chunks.
LARGE_BYTES = 10_500_000
# They also wait with a file that has only just changed, so edits are dated back.
CLOCK = itertools.count(1_600_000_000, 10)


class Desktop:
    def __init__(self, name, program, user, node):
        self.folder, self.program, self.user, self.node = Path(name), program, user, node
        self.folder.mkdir()
        write("excluded", b"")

    def command(self):
        options = ["--non-interactive", "--exclude", "excluded"]
        options += ["-u", self.user.login, "-p", self.user.password]
        return [self.program, *options, self.folder, self.node]

    def sync(self, succeeds=True):
        return run(*self.command(), succeeds=succeeds)

    def write(self, path, content):
        write(self.folder / path, content, next(CLOCK))

    def move(self, source, target):
        (self.folder / source).rename(self.folder / target)

    def files(self):
        return files(self.folder)

    def idle_requests(self):
        """Syncs, and returns the number of requests that the client has logged."""
        return len(re.findall(r"accessmanager.*has X-Request-ID", self.sync()))


def share(label, user, rights):
    """Shares a new folder of the administrator's, and returns the cell."""
    folder = f"personal-files/{user.login}-{label}"
    for name in ["plan.txt", "notes.txt", "old.txt"]:
        ADMIN.put(f"{folder}/{name}", name.encode())
    row = {"RoleId": user.id, "Actions": [{"Name": right, "Value": "1"} for right in rights]}
    room = {"Label": label, "RootNodes": [{"Path": folder}], "ACLs": {user.id: row}}
    return ADMIN.call("PUT", "/a/share/cell", {"Room": room})


def exchange(one, two):
    for desktop in [one, two, one]:
        desktop.sync()
    assert_equal(one.files(), two.files())
    return one.files()


def edits_and_moves(one, two, team):
    one.write("personal-files/Acme Inc./Grüße.txt", b"first")
    one.write("personal-files/gone.txt", b"gone")
    one.write("personal-files/public.txt", b"public")
    two.write("personal-files/large.bin", os.urandom(LARGE_BYTES))
    expected = exchange(one, two)
    folder = one.user.stat("personal-files/Acme%20Inc.")["Uuid"]
    one.move("personal-files/Acme Inc.", "personal-files/acme")
    expected["personal-files/acme/Grüße.txt"] = expected.pop("personal-files/Acme Inc./Grüße.txt")
    for source, target in [
        ("personal-files/public.txt", f"common-files/{one.user.login}.txt"),
        (f"{team}/old.txt", "personal-files/old.txt"),
    ]:
        two.move(source, target)
        expected[target] = expected.pop(source)
    for path, content in [
        (f"{team}/plan.txt", b"edited"),
        ("personal-files/large.bin", os.urandom(LARGE_BYTES)),
    ]:
        two.write(path, content)
        expected[path] = content
    (one.folder / "personal-files/gone.txt").unlink()
    del expected["personal-files/gone.txt"]
    assert_equal(exchange(one, two), expected)
    assert one.user.stat("personal-files/acme")["Uuid"] == folder


def conflict(one, two):
    one.write("personal-files/old.txt", b"by one")
    two.write("personal-files/old.txt", b"by two")
    assert {b"by one", b"by two"} <= set(exchange(one, two).values())


def revocation(one, two, cell):
    """An unsent edit stays on its desktop, whose user can move it elsewhere."""
    unsent = f"{cell['Slug']}/notes.txt"
    one.write(unsent, b"unsent")
    ADMIN.call("DELETE", f"/a/share/cell/{cell['Uuid']}")
    one.sync(succeeds=None)
    one.move(unsent, "personal-files/rescued.txt")
    run("rm", "-r", one.folder / cell["Slug"])
    assert exchange(one, two)["personal-files/rescued.txt"] == b"unsent"


def killed_node(one, two, pid):
    """The first node dies between two chunks, and its desktop continues on another."""
    path, content = f"common-files/{one.user.login}.bin", os.urandom(LARGE_BYTES)
    one.write(path, content)
    two.write("personal-files/meanwhile.txt", b"meanwhile")
    output = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    with subprocess.Popen(one.command(), **output) as client:
        next(line for line in client.stdout if re.search("PUT of .*/uploads/.*FINISHED", line))
        os.kill(pid, signal.SIGKILL)
        client.communicate()
    one.node = NODES[2]
    # This is repeated until every group has a leader again.
    one.user.send("PROPFIND", "/remote.php/webdav/")
    found = exchange(one, two)
    assert found[path] == content and found["personal-files/meanwhile.txt"] == b"meanwhile"


def converge(second_program, first_node_pid):
    user = new_user()
    team, handbook = share("team", user, ["read", "write"]), share("handbook", user, ["read"])
    one = Desktop("one", "nextcloudcmd", user, NODES[0])
    two = Desktop("two", second_program, user, NODES[1])
    edits_and_moves(one, two, team["Slug"])
    assert not (one.folder / handbook["Slug"] / "plan.txt").stat().st_mode & 0o222
    conflict(one, two)
    revocation(one, two, team)
    killed_node(one, two, int(first_node_pid))
    assert 0 < one.idle_requests() <= 5


def idle(*counts):
    """Prints the requests of a sync without changes, for each number of files."""
    user, requests = new_user(), set()
    desktop = Desktop("one", "nextcloudcmd", user, NODES[0])
    for number in range(100):
        user.put(f"personal-files/0/{number}", b"")
    for before, count in itertools.pairwise([100, *map(int, counts)]):
        for folder in range(before, count, 100):
            user.send("COPY", "/dav/personal-files/0", Destination=f"/dav/personal-files/{folder}")
        run(desktop.program, "--silent", *desktop.command()[1:])
        assert len(files(desktop.folder / "personal-files")) == count
        requests.add(desktop.idle_requests())
        print(f"{count} files: {max(requests)} requests")
    assert len(requests) == 1 and 0 < max(requests) <= 5, requests


main(converge, idle)
