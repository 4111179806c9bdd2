"""Copies a tree to a node and back, with programs that transfer files over WebDAV."""

import json
import os

from scene import ADMIN, NODES, assert_equal, files, main, new_user, run, write

URL = f"{NODES[0]}/dav/personal-files/"
TREE = {
    "a.txt": b"aaa",
    "empty": b"",
    "Acme Inc./Grüße 100% & more.txt": b"text",
    "Acme Inc./deep/large.bin": os.urandom(2_500_000),
}
MTIME = 1_500_000_000


def user_with_tree():
    for name, content in TREE.items():
        write(f"here/{name}", content, MTIME)
    return new_user()


def configure_rclone(user, vendor, url):
    os.environ.update(
        RCLONE_WEBDAV_URL=url,
        RCLONE_WEBDAV_VENDOR=vendor,
        RCLONE_WEBDAV_USER=user.login.title(),
        RCLONE_WEBDAV_PASS=run("rclone", "obscure", user.password).strip(),
        RCLONE_WEBDAV_NEXTCLOUD_CHUNK_SIZE="1M",
        RCLONE_CONFIG=os.devnull,
        RCLONE_RETRIES="1",
    )


def rclone(vendor):
    user = user_with_tree()
    for_sync = f"{NODES[0]}/remote.php/dav/files/{user.login}/personal-files"
    configure_rclone(user, vendor, for_sync if vendor == "nextcloud" else URL)
    user.put("personal-files/recycled", b"kept")
    run("rclone", "sync", "here", ":webdav:")
    assert "nothing to transfer" in run("rclone", "sync", "-v", "here", ":webdav:")
    assert user.send("GET", "/dav/personal-files/recycle_bin/recycled") == b"kept"
    run("rclone", "copy", ":webdav:", "back")
    assert_equal(files("back"), TREE)
    assert json.loads(run("rclone", "about", "--json", ":webdav:"))["free"] > 0
    if vendor != "other":
        assert {os.path.getmtime(f"back/{name}") for name in TREE} == {MTIME}
        write("here/a.txt", b"bbb", MTIME)
        assert "1 differences" in run("rclone", "check", "here", ":webdav:", succeeds=False)
        write("here/a.txt", b"bbb", 0)
        write("here/empty", b"", MTIME + 60)
        run("rclone", "sync", "here", ":webdav:")
        assert "nothing to transfer" in run("rclone", "sync", "-v", "here", ":webdav:")
        assert int(user.stat("personal-files/empty")["MTime"]) == MTIME + 60


def lftp():
    user = user_with_tree()
    steps = "set cmd:fail-exit yes; set net:max-retries 2; set net:reconnect-interval-base 1;"
    steps += "mkdir t; cd t; mirror -R -p here .; mv a.txt b.txt; rm empty; mirror . back; quit"
    run("lftp", "-u", f"{user.login},{user.password}", "-e", steps, URL)
    assert user.send("GET", "/dav/personal-files/t/b.txt") == TREE["a.txt"]
    os.rename("here/a.txt", "here/b.txt")
    os.remove("here/empty")
    assert_equal(files("back"), files("here"))


def mirrors():
    """No mirror of the home removes the files of another workspace."""
    user = user_with_tree()
    top, shared = f"{NODES[0]}/remote.php/dav/files/{user.login}/", f"common-files/{user.login}/f"
    ADMIN.put(shared, b"a colleague's")
    configure_rclone(user, "nextcloud", top)
    steps = "set net:max-retries 2; mirror -R -p --delete here .; quit"
    for command in [
        ["rclone", "sync", "here", ":webdav:"],
        ["rclone", "sync", "here", ":webdav:", "--exclude", "/old/**", "--backup-dir=:webdav:old"],
        ["lftp", "-u", f"{user.login},{user.password}", "-e", steps, top],
    ]:
        user.put("personal-files/surplus", b"")
        run(*command, succeeds=None)
        assert ADMIN.send("GET", f"/dav/{shared}") == b"a colleague's", command
        assert b"surplus" not in user.send("GET", "/dav/personal-files/"), command


def over_the_quota():
    """A failed upload, whole or in chunks, leaves the stored file as it is."""
    user = new_user()
    name = user.login
    workspace = {"RootNodes": {"1": {"Path": f"pydiods1/{name}"}}}
    ADMIN.call("PUT", f"/a/workspace/{name}", {**workspace, "Attributes": '{"QUOTA": "10000"}'})
    ADMIN.call("PUT", "/a/skep/grant", {"Login": name, "Workspace": name, "Permission": "rw"})
    user.put(f"{name}/f", b"good")
    stored = user.stat(f"{name}/f")["Uuid"]
    for vendor, top in [("other", "dav"), ("nextcloud", f"remote.php/dav/files/{name}")]:
        configure_rclone(user, vendor, f"{NODES[0]}/{top}/{name}")
        for length in [20_000, 2_500_000]:
            write("here/f", bytes(length))
            run("rclone", "copy", "--retries", "3", "here", ":webdav:", succeeds=False)
            assert user.stat(f"{name}/f")["Uuid"] == stored, (vendor, length)
    assert user.send("GET", f"/dav/{name}/f") == b"good"


def libraries():
    from webdav3.client import Client
    from webdav4.fsspec import WebdavFileSystem

    user = user_with_tree()
    four = WebdavFileSystem(URL, auth=(user.login, user.password), timeout=60)
    options = {"hostname": NODES[0], "root": "/dav/personal-files"}
    options.update(login=user.login, password=user.password)
    three = Client({f"webdav_{key}": value for key, value in options.items()})
    four.put("here", "four", recursive=True)
    three.upload("three", "here")
    three.move("three", "moved")
    assert four.client.exists("moved") and not three.check("three")
    assert sorted(three.list()) == ["four/", "moved/"]
    four.get("moved", "by-four", recursive=True)
    three.download("four", "by-three")
    assert_equal(files("by-four"), TREE)
    assert_equal(files("by-three"), TREE)


main(rclone, lftp, mirrors, over_the_quota, libraries)
