"""What mypy reports to an author: nothing in the templates and typed examples, and every planted mistake."""

import os
import re
import shutil
import subprocess
import sys
import zipfile

import pytest

from tests.support.manual import Shell
from tests.support.repository import ROOT
from windlass.cli.scaffold import SUMMARIES, Scaffold

pytestmark = pytest.mark.long

# mypy does not run the finder of an editable installation.
SOURCES = [ROOT / "core", ROOT / "hostagent", *ROOT.glob("plugins/*"), *ROOT.glob("plugins/addons/*")]
ADDED_HANDLER = """

@greetings.on_update
async def inspect(it: Handling[Greeting]) -> None:
    pods = it.context.informers.informer(PODS)
    for pod in pods.list(it.obj["metadata"]["namespace"]):
        print(pod["spec"].get("nodeName"))
        print(pod["metadata"].get("labels", {}).get("app"))
        print([container["image"] for container in pod["spec"]["containers"]])
    stored = await it.context.client.get(CONFIGMAPS, "first")
    print(stored["metadata"]["resourceVersion"])
    for listed in (await it.context.client.list(PODS))["items"]:
        print(listed["status"].get("podIP"))
    print(it.obj.get("status", {}).get("text"))
"""
MISSPELLINGS = {
    "['recipient']": "['recipent']",
    '"data": {': '"dta": {',
    'it.status["text"]': 'it.status["txet"]',
    '["namespace"]': '["nameSpace"]',
    '.get("nodeName")': '.get("nodename")',
    '.get("labels", {})': '.get("lables", {})',
    '["image"]': '["imgae"]',
    '["resourceVersion"]': '["resource_version"]',
    '.get("podIP")': '.get("podIp")',
    '.get("text")': '.get("txt")',
}
WRITES = [
    'pod["spec"]["nodeName"] = "node1"',
    'pod["metadata"]["labels"]["app"] = "web"',
    'pod["metadata"]["finalizers"].append("example.org/keep")',
    'del pod["status"]["phase"]',
]
RELEASED_USES = """
import asyncio
from functools import partial
from typing import Any, assert_type

from windlass import Obj, Resource
from windlass.apis.resources import PODS
from windlass.client import Client, Informer, InformerFactory, list_pages
from windlass.operators import Handling, Operator
from windlass.testing.cluster import InProcessCluster

NOTES = Resource("example.org", "v1", "notes")
notes = Operator("notes", NOTES, owns=[PODS])


@notes.reconcile
async def handle(it: Handling) -> None:
    it.obj["anything"] = it.status["anything"] = it.obj.get("other")
    assert_type(await it.own(PODS, {"anything": 1}), Obj)


async def use(client: Client, informers: InformerFactory, cluster: InProcessCluster, unknown: Any) -> None:
    assert_type(await client.get(NOTES, "a"), Obj)
    assert_type(await client.get(unknown, "a"), Obj)
    assert_type(await client.list(PODS, limit=1), Obj)
    assert_type(await partial(client.get, PODS, "a")(), Obj)
    assert_type(await partial(client.list, PODS)(), Obj)
    assert_type(await partial(client.patch, PODS, "a", {"anything": 1})(), Obj)
    assert_type(await asyncio.to_thread(cluster.get, "pods", "a"), Obj)
    async for page in list_pages(client, PODS):
        assert_type(page, Obj)
    async for event in client.watch(PODS):
        assert_type(event.object, Obj)
    by_name: dict[str, Informer] = {"pods": informers.informer(PODS), "unknown": informers.informer(unknown)}
    assert_type(by_name["pods"].list(), list[Obj])
"""
TYPED_EXAMPLES = ["websites/windlass_websites", "gang-scheduler/windlass_gang_scheduler"]


@pytest.fixture(scope="module")
def environment(tmp_path_factory):
    search_path = os.pathsep.join(map(str, SOURCES))
    return {**os.environ, "MYPYPATH": search_path, "MYPY_CACHE_DIR": str(tmp_path_factory.mktemp("mypy"))}


@pytest.fixture
def project(tmp_path):
    Scaffold("operator", "mine").write(tmp_path)
    return tmp_path / "mine"


@pytest.fixture
def mypy(project, environment):
    """Return a function that runs mypy with the project's own configuration, and returns its errors."""

    def run(*paths):
        command = [sys.executable, "-m", "mypy", "--follow-imports=silent", *paths]
        done = subprocess.run(command, cwd=project, env=environment, capture_output=True, text=True, check=False)
        assert done.returncode in (0, 1), done.stdout + done.stderr
        assert not done.stderr
        return [line for line in done.stdout.splitlines() if ": error: " in line]

    return run


@pytest.fixture
def plugin(project):
    """The template's module, with a second handler that reads pods."""
    path = project / "windlass_mine/plugin.py"
    path.write_text(path.read_text().replace("import CONFIGMAPS", "import CONFIGMAPS, PODS") + ADDED_HANDLER)
    return path


def test_every_template_and_typed_example_passes(mypy, plugin, tmp_path):
    packages = [plugin.parent, *(ROOT / "examples/plugins" / example for example in TYPED_EXAMPLES)]
    for kind in SUMMARIES:
        Scaffold(kind, f"my-{kind}").write(tmp_path)
        packages.append(tmp_path / f"my-{kind}/windlass_my_{kind.replace('-', '_')}")
    assert mypy(*packages) == []


def test_ten_planted_misspellings_are_found(mypy, plugin):
    source = plugin.read_text()
    for right, wrong in MISSPELLINGS.items():
        assert source.count(right) == 1, right
        source = source.replace(right, wrong)
    plugin.write_text(source)
    reported = re.findall(r'has no key "(\w+)"', "\n".join(mypy()))
    planted = [re.search(r"""["'](\w+)""", wrong)[1] for wrong in MISSPELLINGS.values()]
    assert len(planted) == 10
    assert sorted(reported) == sorted(planted)


def test_a_write_to_a_cached_object_is_found(mypy, plugin):
    source = plugin.read_text()
    first = source.count("\n") + 1
    plugin.write_text(source + "".join(f"    {write}\n" for write in WRITES))
    assert {int(error.split(":")[1]) for error in mypy()} == set(range(first, first + len(WRITES)))


def test_patches_are_checked_unless_they_are_of_another_kind(mypy, plugin):
    calls = [
        'patch(PODS, "a", {"spec": {"containers": [{"name": "a", "imgae": "b"}]}})',
        'patch(PODS, "a", {"status": {"phse": None}}, subresource="status")',
        'patch(PODS, "a", {"metadata": {"labels": {"any": None}}, "spec": {"$retainKeys": []}})',
        'patch(PODS, "a", [{"op": "remove", "path": "/spec"}])',
        'create(PODS, {"deleteOptions": {}}, subresource="eviction", name="a")',
        'update(PODS, {**pod, "spce": {}})',
    ]
    plugin.write_text(plugin.read_text() + "".join(f"    await it.context.client.{call}\n" for call in calls))
    assert [error.split('"')[3] for error in mypy()] == ["imgae", "phse", "spce"]


def test_the_released_names_keep_their_types(mypy, project):
    (project / "released.py").write_text(RELEASED_USES)
    assert mypy("released.py") == []


def test_the_guide(environment, tmp_path):
    Shell(environment, tmp_path).follow_example("extend/typed_objects.md")


def test_the_wheel_has_the_stubs(tmp_path):
    source = tmp_path / "core"
    shutil.copytree(ROOT / "core", source, ignore=shutil.ignore_patterns("__pycache__", "*.egg-info", "build"))
    subprocess.run([sys.executable, "-m", "tests.support.wheels", tmp_path, source], cwd=ROOT, check=True)
    (wheel,) = tmp_path.glob("*.whl")
    with zipfile.ZipFile(wheel) as archive:
        files = set(archive.namelist())
    assert {"windlass/py.typed", "windlass/typed/built_in.pyi", "windlass/apimachinery/lists.pyi"} <= files
