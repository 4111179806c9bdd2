"""Syncs all workspaces of a user with the command-line clients of Nextcloud and ownCloud."""

import itertools
import json
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path
from urllib.parse import quote

from scene import ADMIN, NODES, assert_equal, files, main, new_user, run, write

# The clients upload a file of more than 10 MB in chunks.
LARGE_BYTES = 10_500_000
# They also wait with a file that has only just changed, so edits are dated back.
CLOCK = itertools.count(1_600_000_000, 10)
# Root would not notice the files and folders that a client makes read-only.
NOBODY = 65534


class Desktop:
    def __init__(self, name, program, user, node):
        self.folder, self.program, self.user, self.node = Path(name), program, user, node
        self.folder.mkdir(exist_ok=True)
        write("excluded", b"")

    def command(self):
        options = ["--non-interactive", "--exclude", "excluded"]
        options += ["-u", self.user.login, "-p", self.user.password]
        return [self.program, *options, self.folder, self.node]

    def sync(self, succeeds=True):
        if os.geteuid() != 0:
            return run(*self.command(), succeeds=succeeds)
        run("chown", "-R", f"{NOBODY}:{NOBODY}", ".")
        return run(*self.command(), succeeds=succeeds, user=NOBODY, group=NOBODY, extra_groups=[])

    def keeps(self, *contents):
        """Syncs twice, and checks that these contents are still somewhere in the folder."""
        self.sync(succeeds=None)
        self.sync(succeeds=None)
        lost = set(contents) - set(self.files().values())
        assert not lost, f"{self.program} has lost {lost}, and has {sorted(self.files())}"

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
    one.write("Acme Inc./Grüße.txt", b"first")
    one.write("gone.txt", b"gone")
    one.write("public.txt", b"public")
    two.write("large.bin", os.urandom(LARGE_BYTES))
    expected = exchange(one, two)
    folder = one.user.stat("personal-files/Acme%20Inc.")["Uuid"]
    one.move("Acme Inc.", "acme")
    expected["acme/Grüße.txt"] = expected.pop("Acme Inc./Grüße.txt")
    for source, target in [
        ("public.txt", f"common-files/{one.user.login}.txt"),
        (f"{team}/old.txt", "old.txt"),
    ]:
        two.move(source, target)
        expected[target] = expected.pop(source)
    for path, content in [
        (f"{team}/plan.txt", b"edited"),
        ("large.bin", os.urandom(LARGE_BYTES)),
    ]:
        two.write(path, content)
        expected[path] = content
    (one.folder / "gone.txt").unlink()
    del expected["gone.txt"]
    assert_equal(exchange(one, two), expected)
    assert one.user.stat("personal-files/acme")["Uuid"] == folder


def conflict(one, two):
    one.write("old.txt", b"by one")
    two.write("old.txt", b"by two")
    assert {b"by one", b"by two"} <= set(exchange(one, two).values())


def revocation(one, two, cell):
    """An unsent edit stays on its desktop, whose user can move it elsewhere."""
    unsent = f"{cell['Slug']}/notes.txt"
    one.write(unsent, b"unsent")
    ADMIN.call("DELETE", f"/a/share/cell/{cell['Uuid']}")
    one.keeps(b"unsent")
    one.move(unsent, "rescued.txt")
    run("rm", "-r", one.folder / cell["Slug"], two.folder / cell["Slug"])
    assert exchange(one, two)["rescued.txt"] == b"unsent"


def killed_node(one, two, pid):
    """The first node dies between two chunks, and its desktop continues on another."""
    path, content = f"common-files/{one.user.login}.bin", os.urandom(LARGE_BYTES)
    one.write(path, content)
    two.write("meanwhile.txt", b"meanwhile")
    output = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    with subprocess.Popen(one.command(), **output) as client:
        next(line for line in client.stdout if re.search("PUT of .*/uploads/.*FINISHED", line))
        os.kill(pid, signal.SIGKILL)
        client.communicate()
    one.node = NODES[2]
    # This is repeated until every group has a leader again.
    one.user.send("PROPFIND", "/remote.php/webdav/")
    found = exchange(one, two)
    assert found[path] == content and found["meanwhile.txt"] == b"meanwhile"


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


def new_at_the_top(desktop, skep):
    desktop.write("note.txt", b"note")
    desktop.write("Thesis/1.txt", b"thesis")
    arrives(desktop, "note.txt", b"note")
    arrives(desktop, "Thesis/1.txt", b"thesis")
    for name in ["personal-files", "recycle_bin"]:
        desktop.write(f"{name}/1.txt", name.encode())
    desktop.keeps(b"personal-files", b"recycle_bin")


def new_beside_the_workspaces(desktop, skep):
    run(*skep("user", "sync-layout", desktop.user.login, "workspaces"))
    desktop.write("note.txt", b"note")
    desktop.write("Thesis/1.txt", b"thesis")
    desktop.keeps(b"note", b"thesis")
    desktop.write("later.txt", b"later")
    desktop.keeps(b"note", b"thesis", b"later")
    for name in ["note.txt", "Thesis", "later.txt"]:
        desktop.move(name, f"personal-files/{name}")
    arrives(desktop, "personal-files/Thesis/1.txt", b"thesis")


def switched_while_connected(desktop, skep):
    run(*skep("user", "sync-layout", desktop.user.login, "workspaces"))
    with_unsent_work(desktop, "personal-files/work")
    run(*skep("user", "sync-layout", desktop.user.login, "home"))
    desktop.keeps(b"edited", b"added")


def switched_with_a_password(desktop, skep):
    desktop.user.password = "correct horse battery"
    ADMIN.call("PUT", f"/a/user/{desktop.user.login}", {"Password": desktop.user.password})
    switched_while_connected(desktop, skep)


def workspace_with_a_taken_name(desktop, skep):
    name = desktop.user.login
    with_unsent_work(desktop, name)
    ADMIN.call("PUT", f"/a/workspace/{name}", {"RootNodes": {"1": {"Path": f"pydiods1/{name}"}}})
    ADMIN.call("PUT", "/a/skep/grant", {"Login": name, "Workspace": name, "Permission": "rw"})
    desktop.user.put(f"{name}/team.txt", b"team")
    desktop.sync()
    assert files(desktop.folder / f"{name} (2)") == {"team.txt": b"team"}
    assert desktop.user.send("GET", f"/dav/personal-files/{name}/added.txt") == b"added"


def read_only_cell(desktop, skep):
    cell = share("handbook", desktop.user, ["read"])["Slug"]
    desktop.sync()
    desktop.write(f"{cell}/new/1.txt", b"new")
    desktop.keeps(b"new")


def frozen(desktop, skep):
    with_unsent_work(desktop, "work")
    run(*skep("datasource", "freeze", "personal"))
    try:
        desktop.keeps(b"edited", b"added")
    finally:
        run(*skep("datasource", "freeze", "personal", "--undo"))
    # The client retries a refused file only after a pause, or when it has changed.
    os.utime(desktop.folder / "work/added.txt", (next(CLOCK),) * 2)
    arrives(desktop, "work/added.txt", b"added")


def closed_workspace(desktop, skep):
    with_unsent_work(desktop, "work")
    outside_the_office(desktop, "acl")
    arrives(desktop, "work/sub/plan.txt", b"edited")


def closed_folder(desktop, skep):
    with_unsent_work(desktop, "work")
    outside_the_office(desktop, f"acl:{desktop.user.stat('personal-files/work')['Uuid']}")
    arrives(desktop, "work/sub/plan.txt", b"edited")


def ended_cell(desktop, skep):
    cell = share("team", desktop.user, ["read", "write"])
    with_unsent_work(desktop, cell["Slug"])
    ADMIN.call("DELETE", f"/a/share/cell/{cell['Uuid']}")
    desktop.keeps(b"edited", b"added")
    desktop.move(f"{cell['Slug']}/sub", "rescued")
    arrives(desktop, "rescued/plan.txt", b"edited")


def moved_on_the_server(desktop, skep):
    with_unsent_work(desktop, "work")
    target = f"common-files/{desktop.user.login}"
    desktop.user.send("MOVE", "/dav/personal-files/work", Destination=f"/dav/{target}")
    desktop.keeps(b"edited", b"added")
    arrives(desktop, f"{target}/sub/plan.txt", b"edited")
    desktop.user.send("DELETE", f"/dav/{target}")


def moved_out_of_a_cell(desktop, skep):
    cell = share("team", desktop.user, ["read", "write"])["Slug"]
    with_unsent_work(desktop, f"{cell}/work")
    desktop.move(f"{cell}/work", "work")
    arrives(desktop, "work/sub/plan.txt", b"edited")
    assert not any("conflict" in name for name in desktop.files())


def own_cell(desktop, skep):
    desktop.user.put("personal-files/plans/plan.txt", b"plan")
    room = {"Label": "plans", "RootNodes": [{"Path": "personal-files/plans"}]}
    desktop.user.call("PUT", "/a/share/cell", {"Room": room})
    desktop.sync()
    assert list(desktop.files().values()).count(b"plan") == 1


def real(desktop, path):
    """Returns the path on the server for one in the sync folder."""
    is_workspace = f"/dav/{path.split('/')[0]}/".encode() in desktop.user.send("GET", "/dav/")
    return path if is_workspace else f"personal-files/{path}"


def with_unsent_work(desktop, folder):
    desktop.user.put(real(desktop, f"{folder}/sub/plan.txt"), b"first")
    desktop.user.put(real(desktop, f"{folder}/sub/other.txt"), b"other")
    desktop.sync()
    desktop.write(f"{folder}/sub/plan.txt", b"edited")
    desktop.write(f"{folder}/added.txt", b"added")


def outside_the_office(desktop, resource):
    """Syncs while a policy lets the user read a resource only from another network."""
    options = json.dumps({"cidr": "192.0.2.0/24", "not": True})
    rule = {"id": "office", "effect": "deny", "actions": ["read"], "resources": [resource]}
    rule["subjects"] = [f"user:{desktop.user.login}"]
    rule["conditions"] = {"RemoteAddress": {"type": "CIDRCondition", "jsonOptions": options}}
    ADMIN.call("PUT", "/a/policy", {"Uuid": "office", "ResourceGroup": "acl", "Policies": [rule]})
    try:
        desktop.keeps(b"edited", b"added", b"other")
    finally:
        ADMIN.call("DELETE", "/a/policy/office")


def living_relatives(desktop, skep):
    """A denied folder and its heir show one `oc:id`, and each in turn is renamed or deleted."""
    user, top = desktop.user, f"common-files/{desktop.user.login}"
    user.put(f"{top}/hr/pay.txt", b"first")
    original = user.stat(f"{top}/hr")["Uuid"]
    denial = {"RoleID": new_user().id, "NodeID": original, "Action": {"Name": "deny", "Value": "1"}}
    ADMIN.call("PUT", "/a/acl", denial)
    desktop.sync(succeeds=None)

    def rename(source, target):
        user.send("MOVE", f"/dav/{top}/{source}", Destination=f"/dav/{top}/{target}")

    def make_heir():
        rename("hr", "people")
        user.send("MKCOL", f"/dav/{top}/hr")
        user.put(f"{top}/hr/pay.txt", b"saved by a mount")
        assert user.stat(f"{top}/hr")["Uuid"][:24] == original[:24]

    changes = [
        (["hr"], make_heir),
        (["hr", "people"], lambda: rename("hr", "heir")),
        (["heir", "people"], lambda: rename("people", "staff")),
        (["heir", "staff"], lambda: desktop.move(f"{top}/heir", f"{top}/mine")),
        (["staff"], lambda: user.send("DELETE", f"/dav/{top}/mine")),
    ]
    for number, (folders, change) in enumerate(changes):
        names = itertools.product(folders, ["pay.txt", f"{number}.txt"])
        unsent = {f"{top}/{a}/{b}": f"{number} in {a}/{b}".encode() for a, b in names}
        for path, content in unsent.items():
            desktop.write(path, content)
        change()
        desktop.keeps(*unsent.values())
        for path, content in files(desktop.folder / top).items():
            if "conflicted copy" not in path:
                assert user.send("GET", f"/dav/{top}/{path}") == content, path
    assert user.stat(f"{top}/staff")["Uuid"] == original


def arrives(desktop, path, content):
    desktop.sync(succeeds=None)
    assert desktop.user.send("GET", f"/dav/{real(desktop, path)}") == content, path


def unsent_work(program, binary, config):
    """Checks that no answer makes a client destroy what the server has not got."""
    found = Path(shutil.which(program))
    unpacked = found.parent.parent / program.removeprefix("nextcloudcmd-")
    if os.geteuid() == 0 and program != "nextcloudcmd":
        # Other users may be unable to enter the folder of the tools.
        for part in [found.parent, unpacked]:
            run("cp", "-a", part, ".")
        program = Path("bin", program).absolute()
    failures = []
    for case in [
        *(new_at_the_top, read_only_cell, frozen, closed_workspace, closed_folder, ended_cell),
        *(moved_on_the_server, moved_out_of_a_cell, own_cell, living_relatives),
        *(new_beside_the_workspaces, switched_while_connected, workspace_with_a_taken_name),
        switched_with_a_password,
    ]:
        desktop = Desktop(case.__name__, program, new_user(), NODES[0])
        desktop.user.put("common-files/unchanged.txt", b"unchanged")
        try:
            case(desktop, lambda *words: [binary, *words, "--config", config])
        except AssertionError as failure:
            failures.append(f"{case.__name__}: {failure}")
    assert not failures, "\n".join(failures)


def relatives(program):
    living_relatives(Desktop("one", program, new_user(), NODES[0]), None)


def closed_conflict(program):
    """A file that was moved into a denied folder has its conflicted copy there too."""
    user, denied = new_user(), new_user()
    desktop, top = Desktop("one", program, user, NODES[0]), f"common-files/{user.login}"
    user.put(f"{top}/pay.txt", b"first")
    desktop.sync()
    user.send("MKCOL", f"/dav/{top}/closed")
    folder = user.stat(f"{top}/closed")["Uuid"]
    denial = {"RoleID": denied.id, "NodeID": folder, "Action": {"Name": "deny", "Value": "1"}}
    ADMIN.call("PUT", "/a/acl", denial)
    user.send("MOVE", f"/dav/{top}/pay.txt", Destination=f"/dav/{top}/closed/pay.txt")
    desktop.sync()
    user.put(f"{top}/closed/pay.txt", b"by a colleague")
    desktop.write(f"{top}/closed/pay.txt", b"on the desktop")
    desktop.keeps(b"by a colleague", b"on the desktop")
    [copy] = [path for path in desktop.files() if "conflicted copy" in path]
    assert user.send("GET", f"/dav/{quote(copy)}") == b"on the desktop"
    other = Desktop("two", program, denied, NODES[0])
    other.sync()
    assert (other.folder / top).is_dir()
    assert_equal(files(other.folder / top), {})


def removed_workspaces(program):
    """Deleting or dragging the local folder of a workspace or cell leaves its files in place."""
    for name, drags in itertools.product(["common-files", "cell"], [False, True]):
        desktop = Desktop(f"{name}-{drags}", program, new_user(), NODES[0])
        user = desktop.user
        top = share("team", user, ["read", "write"])["Slug"] if name == "cell" else name
        paths = [f"{top}/{user.login}.txt", f"{top}/{user.login}/deep.txt"]
        for path in [*paths, "personal-files/mine/unchanged.txt"]:
            user.put(path, b"kept")
        desktop.sync()
        if drags:
            desktop.move(top, "mine/dragged")
        else:
            shutil.rmtree(desktop.folder / top)
        desktop.keeps()
        for path in paths:
            assert user.send("GET", f"/dav/{path}") == b"kept", path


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
        assert sum(path[0].isdigit() for path in desktop.files()) == count
        requests.add(desktop.idle_requests())
        print(f"{count} files: {max(requests)} requests")
    assert len(requests) == 1 and 0 < max(requests) <= 5, requests


def across_upgrade(program, folder, stage):
    """Syncs one folder at each stage of an upgrade, and leaves unsent work for the next."""
    os.chdir(folder)
    os.environ["HOME"] = folder
    desktop = Desktop("one", program, ADMIN, NODES[0])
    tops = ["personal-files", "common-files"]
    if stage == "0":
        for top, name in itertools.product(tops, ["plan.txt", "other.txt"]):
            ADMIN.put(f"{top}/work/{name}", b"first")
        desktop.sync()
    else:
        before = desktop.files()
        # A download replaces the local file.
        inodes = {path: (desktop.folder / path).stat().st_ino for path in before}
        desktop.sync()
        assert_equal(desktop.files(), before)
        for path, content in before.items():
            stored = path if path.split("/")[0] in tops else f"personal-files/{path}"
            assert ADMIN.send("GET", f"/dav/{stored}") == content, path
            assert (desktop.folder / path).stat().st_ino == inodes[path], path
    # An account from 0.2.0 on has its personal files at the top.
    if (desktop.folder / "work").is_dir():
        tops[0] = "."
    for top, name in itertools.product(tops, ["plan.txt", f"{stage}.txt"]):
        desktop.write(f"{top}/work/{name}", b"edited" * (int(stage) + 1))


if __name__ == "__main__":
    main(
        converge, unsent_work, relatives, closed_conflict, removed_workspaces, idle, across_upgrade
    )
