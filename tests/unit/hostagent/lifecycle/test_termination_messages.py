"""What a container says as it ends: from its file or its log, within bounds, and gone with the pod."""

import pytest

from windlass.apis.resources import PODS

RUN = "hollow.windlass.dev/run-seconds"
CODE = "hollow.windlass.dev/exit-code"


def status_of(node, name="web"):
    return node.api.stored("pods", name)["status"]


def container(name, **fields):
    return {"name": name, "image": "app:1", **fields}


@pytest.fixture
def writing(boxes):
    """Make a node whose containers have files to write to, unlike a simulated one's."""

    def make(runtime_config=None):
        node = boxes(runtime_config)
        node.context.runtime_name = "docker"
        return node

    return make


def message_file(node, attempt=0):
    return node.context.data_dir / "pods/uid-1/containers/main" / str(attempt) / "termination-log"


@pytest.mark.parametrize(
    "case",
    [
        ("File", "0", "done", "log", "done"),
        ("File", "1", "", "log", None),
        ("FallbackToLogsOnError", "0", "done", "log", "done"),
        ("FallbackToLogsOnError", "0", "", "log", None),
        ("FallbackToLogsOnError", "1", "", "one\ntwo", "one\ntwo\n"),
        ("FallbackToLogsOnError", "1", "own", "log", "own"),
        ("File", "1", "x" * 9000 + "end", "", "x" * 4093 + "end"),
        ("File", "1", "a\0b", "", "a\ufffdb"),
        ("File", "1", "a\udcffb\udce2\udc82", "", "a\ufffdb\ufffd\ufffd"),
    ],
)
async def test_termination_messages(writing, pod, case):
    """C229, C230."""
    policy, code, text, output, expected = case
    node = writing({"output": output})
    await node.start()
    main = container("main", terminationMessagePolicy=policy)
    node.api.put(PODS, pod(restartPolicy="Never", containers=[main], annotations={RUN: "5", CODE: code}))
    await node.settle()
    message_file(node).write_text(text, errors="surrogateescape")
    await node.advance(6)
    ended = status_of(node)["containerStatuses"][0]["state"]["terminated"]
    assert ended.get("message") == expected


async def test_a_long_log_is_cut_to_its_end(boxes, pod):
    lines = [f"line {n} " + "y" * 100 for n in range(500)]
    node = boxes({"output": "\n".join(lines)})
    await node.start()
    main = container("main", terminationMessagePolicy="FallbackToLogsOnError")
    node.api.put(PODS, pod(restartPolicy="Never", containers=[main], annotations={RUN: "1", CODE: "1"}))
    await node.advance(2)
    message = status_of(node)["containerStatuses"][0]["state"]["terminated"]["message"]
    assert len(message) == 2048
    assert message.endswith(lines[-1] + "\n")


async def test_twenty_containers_share_twelve_kilobytes(writing, pod):
    node = writing()
    await node.start()
    names = [f"c{n}" for n in range(20)]
    node.api.put(PODS, pod(restartPolicy="Never", containers=[container(n) for n in names], annotations={RUN: "5"}))
    await node.settle()
    for name in names:
        (node.context.data_dir / f"pods/uid-1/containers/{name}/0/termination-log").write_text("z" * 4096)
    await node.advance(6)
    ended = [s["state"]["terminated"]["message"] for s in status_of(node)["containerStatuses"]]
    assert sum(map(len, ended)) <= 12 * 1024


async def test_the_message_file_is_no_way_out_of_the_pods_directory(writing, pod, tmp_path):
    secret = tmp_path / "secret"
    secret.write_text("host secret")
    node = writing()
    await node.start()
    node.api.put(PODS, pod(restartPolicy="Never", annotations={RUN: "5"}))
    await node.settle()
    message_file(node).unlink()
    message_file(node).symlink_to(secret)
    await node.advance(6)
    assert "message" not in status_of(node)["containerStatuses"][0]["state"]["terminated"]


async def test_the_files_are_removed_with_the_attempts_and_the_pod(writing, pod):
    node = writing()
    await node.start()
    node.api.put(PODS, pod(annotations={RUN: "1", CODE: "1"}))
    await node.advance(60)
    kept = sorted(int(p.name) for p in message_file(node).parent.parent.iterdir())
    assert len(kept) == 2
    made = node.api.stored("pods", "web")
    gone = {"deletionTimestamp": "2026-01-01T00:00:00Z", "deletionGracePeriodSeconds": 0}
    node.api.put(PODS, {**made, "metadata": {**made["metadata"], **gone}})
    await node.advance(1)
    assert not (node.context.data_dir / "pods/uid-1").exists()


async def test_a_simulated_pod_has_no_files(boxes, pod):
    node = boxes()
    await node.start()
    node.api.put(PODS, pod())
    await node.settle()
    assert status_of(node)["phase"] == "Running"
    assert not (node.context.data_dir / "pods").exists()
