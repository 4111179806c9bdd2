"""The Python libraries of Nextcloud and ownCloud work with a new account's files."""

import datetime
import io
import sys
import urllib.error
import urllib.request

from scene import NODES, main, new_user, write

NAME = "Übersicht & 100%.txt"


def visit(link):
    """Returns what a stranger downloads from a link to a file, or None if they get nothing."""
    try:
        with urllib.request.urlopen(f"{link}/dav/plan.txt", timeout=60) as answer:
            return answer.read()
    except urllib.error.HTTPError as error:
        assert error.code in (401, 404), error
        return None


def nextcloud():
    sys.path.insert(0, f"{sys.prefix}/nc-py-api")
    from nc_py_api import Nextcloud, ShareType

    user = new_user()
    client = Nextcloud(nextcloud_url=NODES[0], nc_auth_user=user.login, nc_auth_pass=user.password)
    assert client.user == user.login and client.srv_version["major"] > 30
    files = client.files
    files.makedirs("Work/Old")
    first = files.upload(f"Work/{NAME}", b"one")
    files.upload_stream(first, io.BytesIO(b"two" * 5), chunk_size=4)
    files.setfav(first, True)
    assert {node.name for node in files.listdir()} == {"Work", "common-files"}
    listed = {node.name: node for node in files.listdir("Work")}
    assert listed["Old"].is_dir and listed[NAME].info.size == 15
    assert listed[NAME].info.favorite and listed[NAME].is_shareable

    plan = files.move(first, "Work/Old/plan.txt")
    assert plan == first and plan.user_path == "Work/Old/plan.txt"
    assert files.by_id(plan.info.fileid) == plan and files.by_id(7) is None
    assert files.copy(plan, "copy.txt").user_path == "copy.txt"
    [version] = files.get_versions(first)
    assert version.info.content_length == 3
    files.restore_version(files.get_versions(plan)[0])
    assert files.download(plan) == b"one"

    end = datetime.datetime.now() + datetime.timedelta(days=3)
    link = files.sharing.create(plan, ShareType.TYPE_LINK, expire_date=end, label="Plan")
    assert visit(link.url) == b"one" and link.expire_date.date() == end.date()
    assert [it.share_id for it in files.sharing.get_list(path=plan)] == [link.share_id]
    assert files.sharing.update(link, password="a long secret").label == "Plan"
    assert visit(files.sharing.get_by_id(link.share_id).url) is None
    files.sharing.delete(link)
    assert not files.sharing.get_list()

    for path in [plan, "copy.txt", files.upload(NAME, b"x")]:
        files.delete(path)
    deleted = {it.info.trashbin_original_location: it for it in files.trashbin_list()}
    files.trashbin_restore(deleted["Work/Old/plan.txt"])
    files.trashbin_delete(deleted["copy.txt"])
    assert [it.info.trashbin_filename for it in files.trashbin_list()] == [NAME]
    files.trashbin_cleanup()
    assert not files.trashbin_list() and files.download(plan) == b"one"


def owncloud():
    from owncloud import Client

    user = new_user()
    client = Client(NODES[0])
    client.login(user.login, user.password)
    client.mkdir("Work")
    write("local", b"one")
    client.put_file(f"Work/{NAME}", "local")
    assert {it.get_name() for it in client.list("/")} == {"Work", "common-files"}
    assert [(it.get_name(), it.get_size()) for it in client.list("Work")] == [(NAME, 3)]
    assert client.move(f"Work/{NAME}", "plan.txt") and not client.list("Work")
    assert client.get_file_contents("plan.txt") == b"one"

    link = client.share_file_with_link("plan.txt", name="Plan")
    assert visit(link.get_link()) == b"one" and client.is_shared("plan.txt")
    assert client.update_share(link.get_id(), password="a long secret")
    assert visit(link.get_link()) is None
    assert client.get_share(link.get_id()).get_name() == "Plan"
    client.delete_share(link.get_id())
    assert not client.get_shares()


main(nextcloud, owncloud)
