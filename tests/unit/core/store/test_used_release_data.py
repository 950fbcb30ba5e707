"""The users, runs, history and WireGuard key that a release stored still work. See `tests/fixtures/record.py`."""

import json
import subprocess
from contextlib import closing
from datetime import datetime
from types import SimpleNamespace

import pytest
import pytest_asyncio

from tests.support import stored
from tests.support.api_server import serving
from windlass.client.asgi import InProcessTransport
from windlass.client.messages import HttpRequest
from windlass.clock import SystemClock
from windlass_history.node.archive import MIB, Archive
from windlass_history.node.reading import Reader
from windlass_hostlib.encryption import DEFAULT_PORT, Stage, report_of, setting_of
from windlass_hostlib.workers import LogOptions
from windlass_network.wireguard.mesh import Mesh
from windlass_network.wireguard.site import Site
from windlass_run import names, results

pytestmark = pytest.mark.asyncio(loop_scope="module")


class RecordedClock(SystemClock):
    """Stays at the time of the recording, because tokens and records expire."""

    def __init__(self, reported):
        self._now = datetime.fromisoformat(reported["time"])

    def now(self):
        return self._now


@pytest.fixture(
    scope="module",
    params=[stored.RELEASE_0_4_0, stored.RELEASE_0_5_0, stored.RELEASE_0_6_0],
    ids=lambda path: path.name,
)
def release(request):
    return request.param


@pytest.fixture(scope="module")
def reported(release):
    return json.loads((release / "used.json").read_text())


@pytest.fixture(scope="module")
def data_dir(release, tmp_path_factory):
    directory = tmp_path_factory.mktemp("used")
    subprocess.run(["tar", "--no-same-owner", "-xzf", release / "used.tar.gz"], cwd=directory, check=True)
    return directory


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def server(data_dir, reported):
    await stored.forget_identity(data_dir / "state.db")
    async with serving(data_dir, clock=RecordedClock(reported)) as server:
        yield server


@pytest.mark.parametrize(("namespace", "status"), [("ada", 200), ("default", 403)])
async def test_a_user_keeps_the_token_and_the_role(server, reported, namespace, status):
    transport = InProcessTransport(server.app, headers={"Authorization": f"Bearer {reported['token']}"})
    response = await transport.request(HttpRequest("GET", f"/api/v1/namespaces/{namespace}/pods"))
    assert response.status == status


async def test_runs_keep_their_results(server):
    found = {}
    jobs = await server.ok("GET", f"/apis/batch/v1/jobs?labelSelector={names.LABEL}")
    for job in jobs["items"]:
        metadata = job["metadata"]
        pods = await server.ok("GET", f"/api/v1/pods?labelSelector={names.LABEL}={metadata['name']}")
        found[metadata["annotations"][names.COMMAND]] = results.state_of(job, pods["items"])
    assert found == {
        "sh -c 'exit 3'": ("Failed", "exited with 3"),
        "sh -c 'exit $JOB_COMPLETION_INDEX'": ("Failed", "1 of 2 trials succeeded"),
    }


async def test_the_history_keeps_its_records(server, reported):
    served = await server.ok("GET", "/history.windlass.dev/v1/pods?namespace=default")
    assert len(served["items"]) == len(reported["history"]["items"])
    assert list(stored.lost_values(reported["history"], served)) == []


async def test_a_node_keeps_the_log_of_a_deleted_pod(data_dir, reported):
    (record,) = (one for one in reported["history"]["items"] if one["name"] == "deleted")
    archive = Archive(data_dir / "agent/node1/node_workers/history", RecordedClock(reported), 2 * MIB, 30)
    with closing(archive.database):
        reader = Reader(archive, record["uid"], "deleted", LogOptions())
        assert b"".join(reader.blocks()) == b"first\nlast\n"


async def test_a_node_keeps_the_wireguard_key_that_its_peers_know(server, data_dir):
    node = await server.ok("GET", "/api/v1/nodes/node1")
    config = SimpleNamespace(state_dir=data_dir / "agent/node1/network")
    mesh = Mesh(Site(config, "bridge", "vxlan", DEFAULT_PORT))
    mesh.load_key(node, setting_of(node))
    assert setting_of(node).stage is Stage.ON
    assert mesh.key.public == report_of(node).key
