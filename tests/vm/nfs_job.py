"""PostgreSQL on an export with root_squash loses its server for a while, and then its node.

The node first loses only the API, so the database goes on committing while its replacement waits on the other node.
"""

import os
import pwd
import signal
from itertools import groupby
from pathlib import Path

from tests.support.cluster import Cluster
from tests.support.containers import main_processes, marked_command
from tests.support.sites import shell
from tests.support.volume_moves import workload
from tests.support.waiting import wait_until
from tests.vm.reporting import check
from windlass.objects import is_condition_true

ROOT = Path("/var/lib/nfs-job")
PROGRAMS = max(Path("/usr/lib/postgresql").glob("*/bin"))
CONFIG = "[plugins.config.windlass-hostagent]\nnode_grace_period_seconds = 24\n"
MARK = f"database-{os.getpid()}"
# A row's token is printed after its commit. The reports are outside the volume, like the memory of a client.
DATABASE = rf"""
export PATH={PROGRAMS}:$PATH PGDATA=/data/pg PGHOST=/reports/$NODE
echo $NODE >>/reports/starts
mkdir $PGHOST
[ -e $PGDATA ] || initdb --no-locale --auth=trust --wal-segsize=1 || exit
postgres -k $PGHOST -c listen_addresses= -c shared_buffers=16MB &
until psql -qc 'CREATE TABLE IF NOT EXISTS ledger (id serial, node text, token uuid DEFAULT gen_random_uuid())'; do sleep 1; done
echo "INSERT INTO ledger (node) VALUES ('$NODE') RETURNING token \watch 0.1" | psql -qAt >>$PGHOST/committed
"""


def wait(condition):
    return wait_until(condition, 180, interval=1)


class Story:
    """`first` is the node that is lost, and `second` the other one."""

    def __init__(self, root):
        self.reports = root / "reports"
        self.reports.mkdir(parents=True)
        self.reports.chmod(0o777)
        (root / "config.toml").write_text(CONFIG)
        data_dir = root / "data"
        variables = {"WINDLASS_DATA_DIR": str(data_dir), "KUBECONFIG": str(data_dir / "admin.kubeconfig")}
        options = ["--nodes", "2", "--config", str(root / "config.toml")]
        self.cluster = Cluster(data_dir, 6443, os.environ | variables, runtime="process", extra=options)
        self.namespaces = {}
        self.server = ""
        self.first = ""
        self.second = ""

    def lines(self, name):
        path = self.reports / name
        return path.read_text().split() if path.exists() else []

    def wait_for_commits(self, node):
        before = len(self.lines(f"{node}/committed"))
        wait(lambda: len(self.lines(f"{node}/committed")) > before + 20)

    def wait_for_event(self, reason):
        wait(lambda: any(event["reason"] == reason for event in self.cluster.get("events")["items"]))

    def why(self):
        return self.cluster.windlass("why", "pod/db-0", check=False).stdout

    def on(self, node, script):
        return shell("ip", "netns", "exec", self.namespaces[node], "sh", "-ec", script)

    def print_state(self):
        print(self.why(), self.cluster.logs("default", "db-0"))
        for event in self.cluster.get("events")["items"]:
            print(event["reason"], event["message"])
        for path in self.cluster.data_dir.glob("logs/hostagent*.log"):
            print(f"--- {path}", *path.read_text(errors="replace").splitlines()[-15:], sep="\n")


def two_nodes_start(story):
    story.cluster.up()
    for line in story.cluster.windlass("host", "list").stdout.splitlines():
        name, address, *_, namespace = line.split()
        story.namespaces[name] = namespace
        story.server = f"{address.rpartition('.')[0]}.1"


def storage_is_added(story):
    for node in story.namespaces:  # they have one host name, so the server would take them for one client
        story.on(node, f"echo {node} >/sys/fs/nfs/net/nfs_client/identifier")
    done = story.cluster.windlass("storage", "add", "nas", f"nfs://{story.server}/srv/export", "--default")
    print(done.stdout, done.stderr)


def database_commits_under_root_squash(story):
    user = pwd.getpwnam("postgres")
    container = {
        "command": marked_command(MARK, DATABASE),
        "env": [{"name": "NODE", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}],
        "volumeMounts": [{"name": "data", "mountPath": "/data"}, {"name": "reports", "mountPath": "/reports"}],
    }
    identity = {"runAsUser": user.pw_uid, "runAsGroup": user.pw_gid}
    database = workload("StatefulSet", "data", image="host", container=container, securityContext=identity)
    database["spec"]["template"]["spec"]["volumes"] = [{"name": "reports", "hostPath": {"path": str(story.reports)}}]
    story.cluster.create("default", database)
    (story.first,) = wait(lambda: story.lines("starts"))
    (story.second,) = story.namespaces.keys() - {story.first}
    story.wait_for_commits(story.first)


def database_waits_for_a_stopped_server(story):
    shell("systemctl", "stop", "nfs-server")
    try:
        story.wait_for_event("VolumeConditionAbnormal")
        explanation = story.why()
        assert story.server in explanation, explanation
        assert is_ready(story, story.first)
    finally:
        shell("systemctl", "start", "nfs-server")
    story.wait_for_commits(story.first)
    assert story.lines("starts") == [story.first]


def is_ready(story, node):
    return is_condition_true(story.cluster.get("node", node)["status"]["conditions"], "Ready")


def unreachable_node_stays_the_only_writer(story):
    chain = "chain out { type filter hook output priority 0; tcp dport 6443 drop; }"
    story.on(story.first, f"nft 'table inet partition {{ {chain}; }}'")
    wait(lambda: not is_ready(story, story.first))
    wait(lambda: story.cluster.get("node", story.first)["spec"].get("taints"))
    story.cluster.request("DELETE", "/api/v1/namespaces/default/pods/db-0?gracePeriodSeconds=0")
    story.wait_for_event("FailedAttachVolume")
    explanation = story.why()
    assert f"windlass fence {story.first}" in explanation, explanation
    story.wait_for_commits(story.first)
    assert story.lines("starts") == [story.first]


def database_starts_on_the_other_node(story):
    """The link fails first, so the node's cached writes are lost, as in a power failure."""
    story.on(story.first, "ip link set eth0 down")
    story.cluster.kill(f"hostagent-{story.first}")
    (database,) = main_processes(MARK)
    os.kill(database, signal.SIGKILL)
    assert story.lines("starts") == [story.first]
    story.cluster.windlass("fence", story.first, "--yes")
    story.wait_for_commits(story.second)
    assert "automatic recovery in progress" in story.cluster.logs("default", "db-0")


def every_committed_row_is_there(story):
    committed = story.lines(f"{story.first}/committed")
    query = "SELECT token, node FROM ledger ORDER BY id"
    output = shell(PROGRAMS / "psql", "-h", story.reports / story.second, "-U", "postgres", "-qAtc", query)
    rows = dict(line.split("|") for line in output.split())
    print(f"{story.first} had committed {len(committed)} rows; the table has {len(rows)}")
    assert list(rows)[: len(committed)] == committed
    assert [node for node, _ in groupby(rows.values())] == story.lines("starts") == [story.first, story.second]


def main():
    story = Story(ROOT)
    results = steps(story)
    if not all(results):
        story.print_state()


def steps(story):
    """Yield the result of each step. A step needs all before it."""
    yield check(two_nodes_start, story)
    yield check(storage_is_added, story)
    yield check(database_commits_under_root_squash, story)
    yield check(database_waits_for_a_stopped_server, story)
    yield check(unreachable_node_stays_the_only_writer, story)
    yield check(database_starts_on_the_other_node, story)
    yield check(every_committed_row_is_there, story)


if __name__ == "__main__":
    main()
