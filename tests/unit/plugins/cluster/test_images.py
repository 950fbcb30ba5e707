"""`windlass images`: the output for nodes that accept an archive, reject it, or do not exist."""

import json
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.support.command_line import run_windlass
from tests.support.saved_images import Saved, docker_archive, entry, layer, oci_archive
from windlass.cli.local.datadir import DataDir
from windlass_cluster.api import error_message
from windlass_cluster.cluster import Cluster
from windlass_cluster.commands import images
from windlass_cluster.commands.images import human_size, rows_of, store_in_cluster
from windlass_cluster.images import copies
from windlass_cluster.images.upload import ImagesError

NODES = {"items": [{"metadata": {"name": "n1"}}, {"metadata": {"name": "n2"}}]}
IMAGES = {"items": [{"id": "sha256:0123456789abcdef", "names": ["app:1"], "sizeBytes": 1_980_000}]}


@pytest.fixture
def run(tmp_path, monkeypatch):
    Cluster("sqlite", "process", 6443, "n1", "127.0.0.1", "10.0.0.0/24").save(DataDir(tmp_path))
    monkeypatch.setattr(images, "admin_context", lambda _data_dir: None)
    answers = {"/api/v1/nodes": (200, json.dumps(NODES).encode())}
    for module in (images, copies):
        monkeypatch.setattr(module, "fetch", lambda _server, path, _context, timeout=0: answers[path])
    (tmp_path / "app.tar").write_bytes(b"archive")
    stored = []

    def store_in_cluster(archive, _data_dir):
        stored.append(archive)
        return run.problem

    monkeypatch.setattr(images, "store_in_cluster", store_in_cluster)

    def run(*arguments):
        return run_windlass(["images", *arguments, "--data-dir", str(tmp_path)])

    run.answers = answers
    run.stored = stored
    run.problem = ""
    run.archive = str(tmp_path / "app.tar")
    return run


@pytest.fixture
def nodes(monkeypatch):
    sent = {}

    def fetch(_server, path, _context, *, headers, body, timeout):
        node = path.split("/")[4]
        sent[node] = (body.read(), headers)
        answer = nodes.answers.get(node, b'{}\n{"images": ["app:1"]}\n')
        return answer if isinstance(answer, tuple) else (200, answer)

    nodes = SimpleNamespace(answers={}, sent=sent)
    monkeypatch.setattr("windlass_cluster.images.upload.fetch", fetch)
    return nodes


def test_every_node_gets_the_archive(run, nodes):
    done = run("import", run.archive)
    assert done.exit_code == 0
    assert done.stdout == "n1: app:1\nn2: app:1\n"
    assert [body for body, _ in nodes.sent.values()] == [b"archive"] * 2
    assert nodes.sent["n1"][1]["Content-Length"] == "7"


def test_one_node_only(run, nodes):
    assert run("import", run.archive, "--node", "n2").stdout == "n2: app:1\n"
    assert list(nodes.sent) == ["n2"]
    assert run.stored == []


def test_a_failed_node_does_not_affect_the_others(run, nodes):
    nodes.answers["n1"] = (507, b'{"kind": "Status", "message": "no space left on the node\'s disk"}')
    done = run("import", run.archive)
    assert done.exit_code == 1
    assert done.stdout == "n2: app:1\n"
    assert done.stderr.splitlines()[:2] == ["sending 7B to n1, n2", "n1: no space left on the node's disk"]
    assert "fetches the cluster's copy" in done.stderr


def test_an_import_without_a_copy_in_the_cluster_says_what_will_not_happen(run, nodes):
    run.problem = "the plugin windlass-images is not loaded"
    done = run("import", run.archive)
    assert (done.exit_code, done.stdout) == (0, "n1: app:1\nn2: app:1\n")
    assert "a node that joins later, is off or loses an image will not get it" in done.stderr
    assert run.problem in done.stderr


@pytest.mark.parametrize("setting", ['blocked = ["windlass-images"]', 'disabled = ["commands/images push"]'])
def test_an_import_works_without_the_add_on(run, nodes, tmp_path, monkeypatch, setting):
    monkeypatch.setattr(images, "store_in_cluster", store_in_cluster)
    (tmp_path / "windlass.toml").write_text(f"[plugins]\n{setting}\n")
    recorded = {"config": str(tmp_path / "windlass.toml")}
    monkeypatch.setattr("windlass.cli.plugin_commands.recorded_options", lambda _data_dir: recorded)
    done = run("import", run.archive)
    assert (done.exit_code, done.stdout) == (0, "n1: app:1\nn2: app:1\n")
    assert "the cluster has no copy" in done.stderr
    assert "is in [plugins]" in done.stderr


def program_for(architecture):
    machine = {"amd64": 62, "arm64": 183}[architecture]
    return layer(entry("bin/app", b"\x7fELF".ljust(18) + machine.to_bytes(2, "little"), mode=0o755))


def import_on(run, architectures, archive, *arguments):
    items = [
        {"metadata": {"name": f"n{number}"}, "status": {"nodeInfo": {"architecture": architecture}}}
        for number, architecture in enumerate(architectures, 1)
    ]
    run.answers["/api/v1/nodes"] = (200, json.dumps({"items": items}).encode())
    Path(run.archive).write_bytes(archive)
    return run("import", run.archive, *arguments)


AMD = Saved([program_for("amd64")], architecture="amd64")
ARM = Saved([program_for("arm64")], architecture="arm64")
MISLABELLED = Saved([program_for("amd64")], architecture="arm64")


@pytest.mark.parametrize(
    ("architectures", "archive", "receivers", "warns"),
    [
        (["amd64", "arm64"], docker_archive(ARM), ["n2"], False),
        (["amd64", "arm64"], oci_archive(AMD), ["n1"], False),
        (["amd64", "arm64", "riscv64"], oci_archive(AMD, ARM), ["n1", "n2"], False),
        (["amd64"], docker_archive(ARM), [], True),
        (["arm64"], oci_archive(AMD), [], True),
        (["amd64"], docker_archive(MISLABELLED), ["n1"], True),
    ],
    ids=["arm", "amd", "index", "from a Mac", "from a PC", "mislabelled"],
)
def test_a_node_gets_only_an_archive_that_it_can_run(run, nodes, architectures, archive, receivers, warns):
    done = import_on(run, architectures, archive)
    assert done.exit_code == 0
    assert done.stdout.splitlines() == [f"{node}: app:1" for node in receivers]
    assert ("warning: no node can run app:1" in done.stderr) == warns
    assert done.stderr.count("skipped") == len(architectures) - len(receivers)
    assert len(run.stored) == 1


def test_a_named_node_gets_any_archive(run, nodes):
    done = import_on(run, ["amd64"], docker_archive(ARM), "--node", "n1")
    assert done.stdout == "n1: app:1\n"
    assert "it is for linux/arm64, and the nodes are linux/amd64" in done.stderr


def test_an_import_that_reaches_neither_a_node_nor_the_cluster_fails(run, nodes):
    run.problem = "the disk is full"
    done = import_on(run, ["amd64"], docker_archive(ARM))
    assert done.exit_code == 1
    assert run.problem in done.stderr


def test_the_list_of_imported_images(run):
    copies = [
        {"name": "app:1", "digests": {"linux/arm64": "a", "linux/amd64": "b"}, "sizeBytes": 1500},
        {"name": "deleted:1", "digests": {}, "sizeBytes": 0},
    ]
    run.answers["/v2/_imported"] = (200, json.dumps({"items": copies}).encode())
    run.answers["/api/v1/nodes/n1/proxy/images"] = (200, b'{"items": [], "imported": ["app:1", "own:1"]}')
    run.answers["/api/v1/nodes/n2/proxy/images"] = (200, b'{"items": []}')
    assert [line.split() for line in run("list", "--imported").stdout.splitlines()[1:]] == [
        ["app:1", "linux/amd64,linux/arm64", "1.5kB", "n1"],
        ["own:1", "<none>", "<none>", "n1"],
    ]


@pytest.mark.parametrize(
    ("answer", "message"),
    [
        (b'{"error": "not an image archive: invalid header"}\n', "not an image archive"),
        (b"{}\n", "closed before the import finished"),
        (b"not json\n", "cannot send the archive"),
        (b"", "closed before the import finished"),
        ((0, b"Broken pipe"), "cannot send the archive: Broken pipe"),
    ],
)
def test_a_nodes_error_is_shown(run, nodes, answer, message):
    nodes.answers["n1"] = answer
    done = run("import", run.archive, "--node", "n1")
    assert done.exit_code == 1
    assert message in done.stderr


def test_an_unknown_node_is_named(run, nodes):
    done = run("import", run.archive, "--node", "n3")
    assert isinstance(done.error, ImagesError)
    assert str(done.error) == 'node "n3" not found; available nodes: n1, n2'
    assert nodes.sent == {}


def test_a_file_that_is_not_there(run):
    assert run("import", "/no/such.tar").exit_code == 2


def test_without_a_cluster(tmp_path):
    (tmp_path / "a.tar").write_bytes(b"")
    done = run_windlass(["images", "import", str(tmp_path / "a.tar"), "--data-dir", str(tmp_path / "none")])
    assert "windlass up" in str(done.error)


def test_a_cluster_without_nodes_and_one_that_does_not_respond(run):
    run.answers["/api/v1/nodes"] = (200, b'{"items": []}')
    assert str(run("list").error) == "the cluster has no nodes"
    run.answers["/api/v1/nodes"] = (0, b"connection refused")
    assert "connection refused" in str(run("list").error)


def test_the_list(run):
    run.answers["/api/v1/nodes/n1/proxy/images"] = (200, json.dumps(IMAGES).encode())
    run.answers["/api/v1/nodes/n2/proxy/images"] = (503, b'{"message": "no connection"}')
    done = run("list")
    assert done.exit_code == 1
    assert done.stdout.splitlines() == ["NODE  IMAGE  ID            SIZE", "n1    app:1  0123456789ab  1.98MB"]
    assert done.stderr == "n2: no connection\n"


@pytest.mark.parametrize(
    ("size", "text"),
    [(0, "0B"), (999, "999B"), (1500, "1.5kB"), (2_000_000_000, "2GB"), (999_600_000, "1GB"), (15 * 10**11, "1.5TB")],
)
def test_sizes(size, text):
    assert human_size(size) == text


def test_small_parts():
    assert error_message(404, b'{"message": "gone"}') == "gone"
    assert error_message(500, b"") == "status 500"
    assert rows_of("n", [{"id": "x", "names": [], "sizeBytes": 1}]) == [("n", "<none>", "x", "1B")]


def test_a_cluster_without_the_plugin_has_no_copies(run):
    run.answers[copies.PATH] = (404, b"")
    assert copies.read_copies("", None) == {}


def test_copies_that_cannot_be_listed_are_not_taken_for_none(run):
    run.answers[copies.PATH] = (503, b'{"message": "the store is down"}')
    with pytest.raises(ImagesError, match=r"cannot list the cluster's copies: .*the store is down"):
        copies.read_copies("", None)
