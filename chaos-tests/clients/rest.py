"""Runs the guide to the REST API, and the clients that are generated from `/openapi.json`."""

import json
import os
import re
import subprocess
import sys
import urllib.request
import zipfile
from io import BytesIO
from pathlib import Path

from scene import ADMIN, NODES, main, new_user, run

ROOT = Path(__file__).resolve().parents[2]
TOUR, GENERATORS = (ROOT / "docs/using/rest.md").read_text().split("## Generate a client")
os.environ["SKEP"] = NODES[0]

USE_OF_TYPES = """
import type { components, operations, paths } from './skep';
type Json<Body extends { content: { 'application/json': unknown } }> =
  Body['content']['application/json'];
type File = paths['/a/skep/files/{path}'];

export const list: Json<operations['list_nodes']['requestBody']> = { NodePaths: ['a/*'] };
export const upload: keyof File['put']['requestBody']['content'] = 'application/octet-stream';
export const why = (error: Json<File['get']['responses']['default']>): string => error.Detail;
export const act: components['schemas']['ClusterAction'] = { action: 'create_datasource' };
"""


def blocks(text, language):
    """Returns the code blocks of one language, joined."""
    found = re.findall(rf"^```{language}\n(.*?)^```", text, re.DOTALL | re.MULTILINE)
    assert found, f"the guide has no {language} block"
    return "".join(found)


def command(program):
    """Returns the command with which the guide runs a generator."""
    return re.search(f"{program} .*", blocks(GENERATORS, "sh"))[0]


def guide():
    account = {"LOGIN": new_user().login, "PASSWORD": "a reader of the guide"}
    ADMIN.call("PUT", f"/a/user/{account['LOGIN']}", {"Password": account["PASSWORD"]})
    shell = ["bash", "-euo", "pipefail", "-c", blocks(TOUR, "sh")]
    ran = subprocess.run(shell, env=os.environ | account, capture_output=True, text=True)
    assert (ran.returncode, ran.stdout) == (0, blocks(TOUR, "text")), ran.stdout + ran.stderr
    assert zipfile.ZipFile("notes.zip").read("notes/plan.txt") == b"first draft\n"


def python():
    run("sh", "-c", command("openapi-python-client") + " --fail-on-warning")
    paths = ADMIN.call("GET", "/openapi.json")["paths"]
    assert len(list(Path("skep_client/api").glob("*/[!_]*.py"))) == sum(map(len, paths.values()))
    os.environ["TOKEN"] = new_user().password
    assert run(sys.executable, "-c", blocks(GENERATORS, "python")) == "b'hello'\n"
    sys.path.insert(0, os.getcwd())
    use_generated_client()


def use_generated_client():
    from skep_client import AuthenticatedClient, models
    from skep_client.api.cluster import act
    from skep_client.api.files import get_file, put_file
    from skep_client.api.page import list_compactly
    from skep_client.api.sharing import get_archive, put_link
    from skep_client.api.tree import list_nodes
    from skep_client.api.versions import list_versions
    from skep_client.types import File

    client = AuthenticatedClient(NODES[0], os.environ["TOKEN"])
    folder = "personal-files/Zoë 100% #1?"
    path = f"{folder}/data.bin"
    content = os.urandom(300_000)
    for version in b"old", content:
        stored = put_file.sync_detailed(path, client=client, body=File(BytesIO(version)))
        assert stored.status_code == 204, stored
    assert get_file.sync(path, client=client).payload.read() == content
    assert get_file.sync(path, client=client, range_="bytes=5-9").payload.read() == content[5:10]
    assert get_file.sync(path, client=client, if_none_match=stored.headers["etag"]) is None
    assert get_file.sync(folder, client=client).meta["code"] == "is-a-folder"

    members = models.RestGetBulkMetaRequest(node_paths=[f"{folder}/*"])
    [node] = list_nodes.sync(client=client, body=members).nodes
    assert (node.path, node.size) == (path, "300000"), node
    assert [json.loads(line) for line in list_compactly.sync(folder, client=client).payload]
    history = list_versions.sync(node.uuid, client=client, body=models.RestNodeVersionsRequest())
    oldest = history.versions[-1].version_id
    assert get_file.sync(path, client=client, version_id=oldest).payload.read() == b"old"
    archive = get_archive.sync(client=client, path=[path])
    assert zipfile.ZipFile(archive.payload).read("data.bin") == content

    wanted = {"ShareLink": {"RootNodes": [{"Path": folder}], "Permissions": ["Download"]}}
    link = put_link.sync(client=client, body=models.RestPutShareLinkRequest.from_dict(wanted))
    with urllib.request.urlopen(f"{NODES[0]}/public/{link.link_hash}/dav/data.bin") as shared:
        assert shared.read() == content

    token = ADMIN.call("POST", "/a/auth/token/personal", {"Label": "test"})["AccessToken"]
    action = models.NewDatasource(models.NewDatasourceAction.CREATE_DATASOURCE, name="generated")
    admin = AuthenticatedClient(NODES[0], token)
    tried = act.sync_detailed(client=admin, body=action, dry_run=True)
    assert tried.status_code == 200, tried


def typescript():
    os.environ["PATH"] = f"{ROOT}/api/ui/node_modules/.bin:{os.environ['PATH']}"
    run("sh", "-c", command("openapi-typescript"))
    Path("use.ts").write_text(USE_OF_TYPES)
    run("tsc", "--strict", "--noEmit", "--lib", "es2022", "use.ts")


main(guide, python, typescript)
