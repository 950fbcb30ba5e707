"""`windlass volumes` and the reports, with the real controller of moves and simulated backups."""
# ruff: noqa: F811 - the fixture `user` is imported

import base64
import re
from dataclasses import replace

import pytest

from tests.support import volume_moves
from tests.support.pods import pod_manifest
from tests.support.terminal import CTRL_C, on_terminal
from tests.support.volume_moves import CONTROLLERS, PLENTY_OF_SPACE, TASKS, claim, mounting, workload
from tests.unit.plugins.cli.commands.conftest import user  # noqa: F401
from windlass import ApiError
from windlass.apis import resources
from windlass.objects import annotations_of
from windlass_backups.commands.moving import move_request
from windlass_backups.names import REPOSITORIES
from windlass_kinds.objects.volumes import SELECTED_NODE, is_bound

NODES = [
    {"name": "node1"},
    {"name": "node2"},
    {"name": "tainted", "taints": ["a=b:NoSchedule"]},
    {"name": "small", "cpu": "1"},
]
pytestmark = pytest.mark.windlass(
    nodes=NODES, plugins=[volume_moves], controllers=[*CONTROLLERS, "simulation", "volume-move"]
)
REPOSITORY = {
    "apiVersion": REPOSITORIES.api_version,
    "kind": "BackupRepository",
    "metadata": {"name": "main"},
    "spec": {"url": "/backups", "secretName": "main", "includeCluster": False},
}
LARGE = {"resources": {"requests": {"cpu": "1100m"}}}


@pytest.fixture(autouse=True)
def repository(user):
    user.cluster.apply(REPOSITORY)
    yield
    TASKS.fails, TASKS.space = lambda _task: False, PLENTY_OF_SPACE
    user.cluster.delete("namespaces", user.namespace)


def start_database(user, *claims, replicas=1, **pod):
    """Return the node of its first pod."""
    user.create(workload("StatefulSet", *claims or ["data"], replicas=replicas, container=LARGE, **pod))
    user.wait("statefulsets", "db", lambda db: db["status"].get("readyReplicas") == replicas)
    return node_of(user)


def node_of(user, pod="db-0"):
    return user.wait("pods", pod, lambda pod: pod.get("status", {}).get("phase") == "Running")["spec"]["nodeName"]


def volume_of(user, name="data-db-0"):
    return user.get("persistentvolumeclaims", name)["spec"]["volumeName"]


def add_repository(user, tmp_path, line):
    (tmp_path / "password").write_text("secret\n")
    return user.run(f"volumes repository add {line} --password-file", tmp_path / "password")


def test_repository_gets_its_options_and_credentials(user, tmp_path, monkeypatch):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "id")
    line = "s3 s3:https://s3.invalid/bucket --schedule @daily --keep last=2,daily=5 -l tier=db"
    assert add_repository(user, tmp_path, line).out == "backuprepository/s3 is ready\n"
    spec = user.cluster.get("backuprepositories", "s3")["spec"]
    assert (spec["schedule"], spec["claimSelector"]) == ("@daily", {"matchLabels": {"tier": "db"}})
    assert {"last": 2, "daily": 5}.items() <= spec["retention"].items()
    data = user.cluster.get("secrets", spec["secretName"], "kube-system")["data"]
    assert {key: base64.b64decode(data[key]) for key in ("password", "AWS_ACCESS_KEY_ID")} == {
        "password": b"secret",
        "AWS_ACCESS_KEY_ID": b"id",
    }
    user.cluster.delete("backuprepositories", "s3")
    user.cluster.wait_for("secrets", spec["secretName"], lambda secret: not secret, namespace="kube-system")


@pytest.mark.parametrize(("option", "schedule"), [("", "@daily"), ("--no-schedule", ""), ("--schedule=", "")])
def test_repository_has_a_schedule_unless_it_is_declined(user, tmp_path, option, schedule):
    done = add_repository(user, tmp_path, f"new /path {option}")
    spec = user.cluster.get("backuprepositories", "new")["spec"]
    user.cluster.delete("backuprepositories", "new")
    user.cluster.wait_for("secrets", spec["secretName"], lambda secret: not secret, namespace="kube-system")
    assert spec["schedule"] == schedule
    assert ("backed up @daily" if schedule else "has no schedule") in done.err


@pytest.mark.parametrize(
    ("line", "code", "message"),
    [
        ("new /path --schedule @daily --no-schedule", 2, "cannot be combined"),
        ("new /broken", 1, "repository new was not added: wrong password"),
        ("main /other", 1, "backuprepository/main exists"),
        ("new relative", 1, "spec.url"),
        ("new /path --schedule never", 1, "spec.schedule"),
        ("new /path --keep yearly=1", 2, "give a number for last"),
        ("new /path -l a!=b", 2, "is not KEY=VALUE"),
        ("new sftp:me@host.invalid:/path", 2, "--ssh-key-file"),
    ],
)
def test_rejected_repository_is_not_left_behind(user, tmp_path, line, code, message):
    done = add_repository(user, tmp_path, line)
    assert (done.code, message in done.err) == (code, True), done
    assert [found["spec"]["url"] for found in user.cluster.list("backuprepositories")] == ["/backups"]


def test_backups_are_listed_and_reported(user):
    start_database(user)
    TASKS.data[volume_of(user)] = "rows"
    assert user("volumes list").rows[1] == ["data-db-0", "<none>"]
    assert "It has no backup." in user.ok("why")
    assert "succeeded: 1 MiB in repository main" in user.ok("volumes backup data-db-0")
    assert "Its last good backup is" in user.ok("why statefulset/db")
    TASKS.fails = lambda _task: True
    done = user("volumes backup data-db-0")
    assert (done.code, done.err.splitlines()[-1]) == (
        1,
        "windlass: the backup of claim data-db-0 failed: the repository is full",
    )
    assert [row[2] for row in user("volumes list").rows] == ["STATUS", "Succeeded", "Failed"]
    assert "Its last backup failed (Full): the repository is full." in user.ok("why")
    assert "not found" in user("volumes backup other").err


def test_restore_overwrites_only_when_told_to(user):
    node = start_database(user, "data", "log")
    old, log = volume_of(user), volume_of(user, "log-db-0")
    assert "has no good backup" in user("volumes restore data-db-0 --to copy").err
    TASKS.data[old] = "rows"
    user.ok("volumes backup data-db-0")
    assert "has no backup other" in user("volumes restore data-db-0 --to copy --backup other").err
    user.ok("volumes restore data-db-0 --to copy --lazy --size 2Mi")
    assert user.get("persistentvolumeclaims", "copy")["spec"]["resources"]["requests"] == {"storage": "2Mi"}
    assert user.get("persistentvolumeclaims", "copy")["spec"]["dataSourceRef"]["kind"] == "VolumeBackup"
    assert "--overwrite" in user("volumes restore data-db-0 --to data-db-0").err
    assert volume_of(user) == old
    user.ok("volumes restore data-db-0 --to data-db-0 --overwrite")
    assert volume_of(user) != old
    assert (TASKS.data[volume_of(user)], volume_of(user, "log-db-0"), node_of(user)) == ("rows", log, node)
    assert "ClaimMisbound" not in [event["reason"] for event in user.cluster.list("events", user.namespace)]
    reference = {"name": "data-old", "uid": None, "resourceVersion": None}  # as the guide reads an old copy
    user.cluster.patch("persistentvolumes", old, {"spec": {"claimRef": reference}})
    user.create(claim("data-old"))
    assert user.wait("persistentvolumeclaims", "data-old", is_bound)["spec"]["volumeName"] == old


def test_restore_notices_a_claim_that_was_created_again(user):
    start_database(user)
    old = volume_of(user)
    TASKS.data[old] = "rows"
    good = user.ok("volumes backup data-db-0").split()[0].removeprefix("volumebackup/")
    user.ok("delete pvc/data-db-0 pod/db-0")
    user.wait(
        "persistentvolumeclaims", "data-db-0", lambda found: is_bound(found) and found["spec"]["volumeName"] != old
    )
    assert "the backup is of the deleted claim" in user("volumes restore data-db-0 --to first --lazy").err
    user.ok("volumes backup data-db-0")
    done = user("volumes restore data-db-0 --to second --lazy")
    assert (done.code, f"is empty, but backup {good}" in done.err) == (1, True)
    TASKS.data[volume_of(user)] = "initialized"
    user.ok("volumes backup data-db-0")
    assert f"its predecessor has backup {good}" in user("volumes restore data-db-0 --to second --lazy").err


def test_commands_reject_what_they_cannot_do_and_select_only_what_was_named(user):
    node = start_database(user, "data", "log")
    user.ok("volumes backup data-db-0")
    assert [row[0] for row in user("volumes list log-db-0").rows] == ["CLAIM", "log-db-0"]
    assert "apply only to a new claim" in user("volumes restore data-db-0 --to log-db-0 --overwrite --lazy").err
    assert "either a claim or --from-node" in user(f"volumes move data-db-0 --from-node {node}").err
    assert user.ok("volumes move --from-node small") == "node/small has no volume of a claim\n"
    assert "is not the old copy" in user.run("volumes discard", volume_of(user)).err
    user.create(claim("unbound"))
    assert "cannot be moved" in user("volumes move unbound").err
    user.cluster.delete("backuprepositories", "main")
    assert "volumes move through a backup repository" in user("volumes move data-db-0").err


def test_move_from_an_empty_backup_needs_force(user):
    start_database(user)
    TASKS.data[volume_of(user)] = "rows"
    user.ok("volumes backup data-db-0")
    del TASKS.data[volume_of(user)]
    user.ok("volumes backup data-db-0")
    user.create(move_request("", {"claimName": "data-db-0", "fromBackup": True}) | {"metadata": {"name": "lost"}})
    user.wait("volumemoves", "lost", lambda move: move.get("status", {}).get("reason") == "EmptyBackup")
    done = user("volumes move data-db-0 --from-backup --force")
    assert (done.code, "is empty, but backup" in done.err) == (0, True)


@pytest.mark.parametrize(
    ("command", "space", "message"),
    [
        ("move data-db-0", {"device": "1", "neededBytes": 600, "spareBytes": 1000}, "windlass volumes discard"),
        ("move data-db-0", "fails", "VolumeRestore"),
        ("move data-db-0 --from-backup --force", "fails", "VolumeRestore"),
        ("restore data-db-0 --to data-db-0 --overwrite", "fails", "VolumeRestore"),
    ],
)
def test_no_pod_stops_for_a_backup_that_does_not_fit(user, command, space, message):
    start_database(user, "data", "log")
    pod = user.get("pods", "db-0")["metadata"]["uid"]
    user.ok("volumes backup data-db-0")
    user.ok("volumes backup log-db-0")
    TASKS.fails, TASKS.space = lambda task: space == "fails" and "backupName" in task["spec"], space
    done = user(f"volumes {command}")
    assert (done.code, message in done.err.splitlines()[-1]) == (1, True), done.err
    assert user.get("pods", "db-0")["metadata"]["uid"] == pod


def test_node_is_emptied_onto_one_that_suits_the_pod(user):
    node = start_database(user, "data", "log")
    old = volume_of(user)
    TASKS.data[old] = "rows"
    assert f"`windlass volumes move --from-node {node}`" in user(f"drain {node} --dry-run --force").err
    assert "is not the old copy" in user.run(f"volumes discard {old}").err
    assert f"windlass volumes discard {old}" in user.ok("volumes move log-db-0")
    assert "warning" not in user("volumes restore data-db-0 --to copy --lazy").err
    assert {node, node_of(user)} == {"node1", "node2"}
    assert TASKS.data[volume_of(user)] == "rows"
    user.cluster.wait_for("persistentvolumes", old, lambda volume: volume["status"]["phase"] == "Released")
    assert f"unused old copy of claim {user.namespace}/data-db-0 on node {node}" in user("why -A").out
    assert user.run(f"volumes discard {old}").code == 0
    user.cluster.wait_for("persistentvolumes", old, lambda volume: not volume)


def test_claims_of_a_scaled_down_workload_stay_together(user):
    start_database(user, "data", "log")
    user.cluster.patch("statefulsets", "db", {"spec": {"replicas": 0}}, user.namespace)
    user.wait("pods", "db-0", lambda pod: not pod)
    assert user.ok("volumes move data-db-0").count("has a new volume") == 2
    claims = [user.get("persistentvolumeclaims", name) for name in ("data-db-0", "log-db-0")]
    assert {annotations_of(found)[SELECTED_NODE] for found in claims} in ({"node1"}, {"node2"})


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--from-backup", "which is running"),
        ("--from-backup --force", "has no good backup"),
        ("--to-node absent", "does not exist"),
        ("--to-node {node}", "already"),
    ],
)
def test_impossible_move_leaves_the_pod_alone(user, options, message):
    node = start_database(user)
    uid = user.get("pods", "db-0")["metadata"]["uid"]
    done = user(f"volumes move data-db-0 {options.format(node=node)}")
    assert (done.code, message in done.err.splitlines()[-1]) == (1, True), done
    assert user.get("pods", "db-0")["metadata"]["uid"] == uid


def test_replicas_that_repel_each_other_do_not_get_the_same_target(user):
    selection = {"labelSelector": {"matchLabels": {"app": "db"}}, "matchLabelKeys": ["controller-revision-hash"]}
    term = {"topologyKey": "kubernetes.io/hostname", **selection}
    spread = [{**term, "maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway"}]
    affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    user.create(workload("StatefulSet", "data", replicas=2, affinity=affinity, topologySpreadConstraints=spread))
    node_of(user, "db-1")
    spec = {"minAvailable": 2, "selector": {"matchLabels": {"app": "db"}}}
    user.create({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "db"}, "spec": spec})
    for name in ("data-db-0", "data-db-1"):
        user.create(move_request(user.namespace, {"claimName": name}) | {"metadata": {"name": name}})
        move = user.wait("volumemoves", name, lambda move: re.search("budget|suits", str(move.get("status"))))
    assert "anti-affinity" in move["status"]["message"]


def test_bare_pod_needs_force(user):
    user.create(claim("data"))
    user.run_pod("bare", volumes=mounting("data"))
    assert "no controller would replace pod bare" in user("volumes move data").err
    user.ok("volumes move data --force")
    user.wait("pods", "bare", lambda pod: not pod)


def test_disruption_budget_is_respected(user):
    node = start_database(user)
    spec = {"minAvailable": 1, "selector": {"matchLabels": {"app": "db"}}}
    user.create({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "db"}, "spec": spec})
    user.create(move_request(user.namespace, {"claimName": "data-db-0"}) | {"metadata": {"name": "move"}})
    user.wait("volumemoves", "move", lambda move: "disruption budget" in move.get("status", {}).get("message", ""))
    assert "VolumeMove move is moving the claim" in user("volumes move data-db-0").err
    bypassing = pod_manifest("other", nodeName=node, volumes=mounting("data-db-0"))
    with pytest.raises(ApiError, match="claim data-db-0 is being moved"):
        user.cluster.run(lambda client: client.create(resources.PODS, bypassing, user.namespace))
    assert node_of(user) == node
    user.cluster.delete("poddisruptionbudgets", "db", user.namespace)
    user.wait("volumemoves", "move", lambda move: move["status"]["phase"] == "Succeeded")


@pytest.mark.parametrize(
    "command",
    ["move data-db-0 --to-node {other}", "move --from-node {node}", "restore data-db-0 --to data-db-0 --overwrite"],
)
def test_repeated_command_follows_its_move(user, command):
    node = start_database(user)
    [other] = {"node1", "node2"} - {node}
    line = f"volumes {command.format(node=node, other=other)}"
    user.ok("volumes backup data-db-0")
    user.cluster.patch("persistentvolumeclaims", "data-db-0", {"metadata": {"finalizers": ["a.b/c"]}}, user.namespace)
    assert "and continues" in user(f"{line} --timeout 0.01").err
    assert "and continues" in user(f"{line} --timeout 0.01").err
    [move] = user.cluster.list("volumemoves", user.namespace)
    name = move["metadata"]["name"]
    user.wait("volumemoves", name, lambda move: move.get("status", {}).get("reason") == "Finalizers")
    assert f"volumemove/{name} is not finished" in user(f"{line} --timeout 0.01").err
    user.cluster.patch("persistentvolumeclaims", "data-db-0", {"metadata": {"finalizers": None}}, user.namespace)
    user.wait("volumemoves", name, lambda move: move["status"]["phase"] == "Succeeded")
    if command.startswith("move"):
        user.ok(line)
    assert len(user.cluster.list("volumemoves", user.namespace)) == 1


def test_repeated_restore_waits_for_its_new_claim(user):
    start_database(user)
    user.ok("volumes backup data-db-0")
    line = "volumes restore data-db-0 --to copy --timeout 0.01"
    assert "and continues" in user(line).err
    assert "and continues" in user(line).err
    for other_option in ("--size 2Mi", "--storage-class other", "--lazy"):
        assert "claim copy exists" in user(f"{line} {other_option}").err


@pytest.mark.long
def test_a_terminal_is_asked_whether_the_node_is_lost(windlass_cluster, user, monkeypatch):
    windlass_cluster.apply(REPOSITORY)
    monkeypatch.setenv("KUBECONFIG", str(windlass_cluster.kubeconfig))
    user = replace(user, cluster=windlass_cluster, namespace="default")  # the node does not return
    node = lose_database_node(user)
    question = "Treat it as lost? [y/N]: "
    interrupted = on_terminal("volumes move data-db-0", (question, CTRL_C), redirect=["stderr"], fresh=True)
    assert "loses what was written after backup" in interrupted.screen
    assert (interrupted.exit_code, windlass_cluster.list("volumemoves")) == (1, [])
    assert on_terminal("volumes move data-db-0", (question, "y\n"), fresh=True).exit_code == 0
    assert node_of(user) != node


def lose_database_node(user):
    node = start_database(user)
    TASKS.data[volume_of(user)] = "rows"
    user.ok("volumes backup data-db-0")
    user.cluster.stop_node(node)
    lost = {"status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}}
    user.cluster.run(lambda client: client.patch(resources.NODES, node, lost, subresource="status"))
    return node


def test_lost_node_needs_a_confirmation(user):
    """The last test, since the node does not return."""
    node = lose_database_node(user)
    report = user("why statefulset/db").out
    assert f"Its volume is on node {node}" in report
    assert "days ago" in report
    assert f"`windlass volumes move data-db-0 -n {user.namespace} --from-backup`" in report
    done = user("volumes move data-db-0")
    assert (done.code, "loses what was written after backup" in done.err, "--from-backup" in done.err) == (
        1,
        True,
        True,
    )
    user.ok(f"volumes move --from-node {node} --from-backup")
    assert node_of(user) != node
    assert TASKS.data[volume_of(user)] == "rows"
