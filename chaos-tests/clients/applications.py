"""Runs applications that keep their documents on a node: by themselves, or on a mounted drive."""

import contextlib
import io
import os
import zipfile

from scene import NODES, main, new_user, run, write

URL = f"{NODES[0]}/dav/personal-files/"


def joplin():
    user = new_user()
    settings = {"target": "6", "6.path": URL, "6.username": user.login, "6.password": user.password}

    def on(profile, *commands):
        write("commands", "\n".join(commands).encode())
        return run("joplin", "--profile", os.path.abspath(profile), "batch", "commands")

    for profile in ["one", "two"]:
        on(profile, *(f"config sync.{key} {value}" for key, value in settings.items()))
    on("one", "mkbook Work", "use Work", "mknote Plan", "set Plan body first-text", "sync")
    assert "first-text" in on("two", "sync", "use Work", "cat Plan")
    on("two", "set Plan body second-text", "sync")
    assert "second-text" in on("one", "sync", "cat Plan")


@contextlib.contextmanager
def drive(user):
    """Mounts the user's files with davfs2. Unmounting waits for all uploads."""
    os.mkdir("drive")
    write("davfs2.conf", b"buf_size 64\ndelay_upload 0\n")
    options, place = f"conf={os.getcwd()}/davfs2.conf", os.path.abspath("drive")
    run("mount.davfs", "-o", options, URL, place, input=f"{user.login}\n{user.password}\n")
    try:
        yield
    finally:
        run("umount", place)


def saved(name, *command):
    """Lets a program save a file, checks that it is still the same one, and returns its content."""
    user, path = new_user(), f"personal-files/{name}"
    for content in [b"draft\n", b"first\n"]:
        user.put(path, content)
    file = user.stat(path)["Uuid"]
    link = {"ShareLink": {"RootNodes": [{"Path": path}], "Permissions": ["Download"]}}
    link = user.call("PUT", "/a/share/link", link)["LinkUrl"]
    with drive(user):
        run(*command)
    assert user.stat(path)["Uuid"] == file
    assert len(user.call("POST", f"/n/node/{file}/versions", {})["Versions"]) >= 3
    return user.send("GET", f"{link}/download")


def vim():
    for method in ["yes", "no"]:
        edit = f"set backupskip= writebackup backupcopy={method} | s/first/second/ | wq"
        content = saved("plan.txt", "vim", "-Nes", "-u", "NONE", "-c", edit, "drive/plan.txt")
        assert content == b"second\n"
        os.rmdir("drive")


def soffice():
    write("plan.txt", b"second")
    save = ["soffice", "--headless", "--convert-to", "odt", "--outdir", "drive", "plan.txt"]
    assert b"second" in zipfile.ZipFile(io.BytesIO(saved("plan.odt", *save))).read("content.xml")


main(joplin, vim, soffice)
