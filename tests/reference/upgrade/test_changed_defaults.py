"""A cluster of 0.6.0 that the new defaults affect is upgraded under traffic, and goes back.

It has ufw, users, a Compose project, egress policies and a remote volume. Its administrator follows only the changelog,
the manual and the messages. The tests run in order. `home/apps` and `home/forum` define the paths of the pods' requests.
"""

import json
import re
import time
from contextlib import ExitStack

import pytest
import yaml

from tests.reference.upgrade.probes import Probes, outside_client, print_counts, probe_image, running
from tests.reference.upgrade.steps import (
    installed_cluster,
    moving_lines,
    pods,
    return_to_previous,
    start,
    switch,
    wait_for_version,
)
from tests.support.firewalls import installed_firewalls
from tests.support.remote_storage import PASSWORD, RcloneServer
from tests.support.sites import PUBLIC
from tests.support.waiting import wait_until
from windlass.version import __version__
from windlass_kinds.rules.policy_peers import PEER_LABEL, POLICY_LABEL

pytestmark = [
    pytest.mark.root,
    pytest.mark.docker,
    pytest.mark.busybox,
    pytest.mark.firewalls,
    pytest.mark.kubectl,
    pytest.mark.rclone,
]
COMPOSE = "cd forum; windlass compose"
PUBLISHED_PORTS = {"web": 8080, "notebook": 30080, "debugger": 30081}
HOST_PORTS = (5432, 9100)
COPIES_SECONDS = 20
OBSERVED_SECONDS = 60
"""How long the traffic is observed after the last command of the upgrade."""

KEPT = {
    "ann-to-ann",
    "bob-to-ann",
    "bob-to-bob",
    "complete-to-dns",
    "complete-to-portal",
    "db-to-volume",
    "db-to-web",
    "mailer-to-host",
    "mailer-to-web",
    "no-dns-to-dns",
    "no-dns-to-portal",
    "no-rules-to-dns",
    "no-rules-to-host",
    "outside-to-notebook-on-server",
    "outside-to-notebook-on-worker",
    "outside-to-web-on-server",
    "outside-to-web-on-worker",
    "portal-to-ann",
    "server-to-webdav",
    "web-to-db",
    "web-to-host",
    "worker-to-webdav",
}
"""No request on these paths may fail."""
REPLACED = {"indexer-to-web", "reporter-to-db"}
"""The paths from the pods that the administrator replaces."""
ACCEPTED = {
    "db-to-host",
    "outside-to-debugger-on-server",
    "outside-to-debugger-on-worker",
    "portal-to-bob",
    "sealed-to-dns",
    "sealed-to-host",
}
"""The administrator accepts that the upgrade closes these paths."""
DENIED = {"complete-to-ann", "mailer-to-db", "mailer-to-reporter", "reporter-to-mailer"}
"""NetworkPolicies close these paths in both releases."""
STILL_CLOSED = {"portal-to-bob", "sealed-to-dns"}
"""The accepted paths that going back does not open."""

TOLD_ON_BOTH = (
    "close port 8080/tcp of service forum/web--published",
    "close port 30080/tcp of service bob/notebook",
    "close port 30081/tcp of service bob/debugger",
    "deny connections to the host's port 5432/tcp",
)
TOLD = {
    "server": (
        *TOLD_ON_BOTH,
        "pod default/sealed: a NetworkPolicy without egress rules would close the host's port 5432/tcp",
        "block the DNS queries of pod default/no-dns",
        "block the DNS queries of pod default/no-rules",
        "block the DNS queries of pod default/sealed",
        "only `internal` networks, and would no longer reach `host-gateway`",
        "namespace ann of a user would be isolated, but pod bob/client",
        "namespace bob of a user would be isolated, but pod default/portal",
    ),
    "worker": (
        *TOLD_ON_BOTH,
        "pod default/no-rules: a NetworkPolicy without egress rules would close the host's port 9100/tcp",
    ),
}
"""A part of each message of the first check, by machine."""


@pytest.fixture(scope="module")
def cluster(outside, tmp_path_factory):
    root = tmp_path_factory.mktemp("defaults")
    # The servers outlast the cluster, which uses them until it has stopped.
    with ExitStack() as servers, installed_cluster(outside, root) as installed:
        installed.webdav = servers.enter_context(RcloneServer(root / "webdav", host=f"{PUBLIC}.2"))
        targets = {}
        for machine in (installed.server, installed.worker):
            install_ufw(machine, servers)
            start_host_programs(machine, servers)
            for service, port in PUBLISHED_PORTS.items():
                targets[f"outside-to-{service}-on-{machine.host.name}"] = f"http://{machine.host.address}:{port}"
        installed.outside_log = root / "outside.log"
        servers.enter_context(outside_client(installed.outside_log, targets))
        installed.server.environment["KUBECONFIG"] = str(installed.server.host.data_dir / "admin.kubeconfig")
        shorten_copies(installed.server)
        yield installed


def install_ufw(machine, stack):
    firewalls = stack.enter_context(installed_firewalls(f"/run/netns/{machine.host.namespace}"))
    machine.environment |= firewalls.environment
    machine.environment["PATH"] = f"{machine.command.parent}:{firewalls.environment['PATH']}"


def start_host_programs(machine, stack):
    (machine.home / "index.html").write_text("hello\n")
    for port in HOST_PORTS:
        stack.enter_context(running(*machine.host.enter, "busybox", "httpd", "-f", "-p", str(port), "-h", machine.home))


def shorten_copies(machine):
    """Let the new release share the policies' EndpointSlices soon after the upgrade, instead of 15 minutes later."""
    (module,) = machine.current.parents[1].glob("lib/*/site-packages/windlass_controllers/networkpolicy/copies.py")
    text, count = re.subn(r"(?m)^ROLLBACK_SECONDS = .*", f"ROLLBACK_SECONDS = {COPIES_SECONDS}", module.read_text())
    assert count == 1
    module.write_text(text)


def failed_check(machine):
    """Return the messages with which the new release rejects the machine."""
    check, *_ = moving_lines(machine)
    report = machine(f"{check} 2>&1", exit_code=1)
    if continued := re.search(r"Read all of them in (\S+)", report):
        report = machine(f"cat {continued[1]}")
    return [line for line in report.splitlines() if line.startswith("- ")]


def message_with(words, messages):
    (message,) = (message for message in messages if words in message)
    return message


def quoted(program, message):
    """Return the command of a program that a message suggests."""
    return re.search(rf"`({program} [^`]+)`", message)[1]


def add_egress_rule(cluster, policy, rule):
    rules = cluster.get("networkpolicy", policy)["spec"].get("egress", [])
    patch = {"spec": {"egress": [*rules, yaml.safe_load(rule)]}}
    cluster.server(f"kubectl patch networkpolicy {policy} --type merge --patch '{json.dumps(patch)}'")


def failures(requests, paths):
    return [request for request in requests if request.path in paths and not request.is_ok]


def successes(requests, paths):
    return [request for request in requests if request.path in paths and request.is_ok]


def slice_kinds(cluster):
    """Return the kinds of the policies' EndpointSlices: `shared`, and `copy` for one that a single policy has."""
    slices = cluster.get("endpointslices", "--all-namespaces", "-l", PEER_LABEL)["items"]
    return {"copy" if POLICY_LABEL in found["metadata"]["labels"] else "shared" for found in slices}


def replace_peers(cluster):
    """Replace one Compose pod on each machine. The policies must admit the new pods, and deny the same peers as before."""
    before = cluster.pods
    kept = {name: identity for name, identity in before.items() if not name.startswith(("reporter-", "indexer-"))}
    cluster.server(f"{COMPOSE} up -d --force-recreate reporter indexer")
    wait_until(lambda: pods(cluster, "--all-namespaces").keys() & before.keys() == kept.keys())
    cluster.replacement_time = cluster.probes.wait_for(KEPT | REPLACED, DENIED)
    cluster.pods = pods(cluster, "--all-namespaces")
    assert len(cluster.pods) == len(before)
    assert kept.items() <= cluster.pods.items()


def check_files(cluster):
    """Check that the WebDAV server has each file whose write has succeeded."""
    writes = successes(cluster.probes.since(0), {"server-to-webdav", "worker-to-webdav"})
    files = {path.name: path for path in cluster.webdav.root.rglob("*-to-webdav-*")}
    assert writes
    for write in writes:
        assert files[f"{write.path}-{write.start:.6f}"].read_text() == f"{write.start:.6f}\n"
    print(f"{len(writes)} files")


def test_the_previous_release_starts_behind_ufw(cluster):
    server = cluster.server
    server("ufw allow 6443/tcp")
    for machine in (server, cluster.worker):
        machine("ufw allow 8472/udp; ufw allow 10250/tcp; ufw --force enable")
    start(cluster, "")
    (server.home / "probe.tar").write_bytes(probe_image())
    server("windlass images import probe.tar")
    (server.home / "password.txt").write_text(PASSWORD)
    server(f"windlass storage add webdav {cluster.webdav.url} --password-file password.txt")


def test_the_previous_release_is_used(cluster):
    server = cluster.server
    for user in ("ann", "bob"):
        server(f"windlass users add {user}")
        server(f"KUBECONFIG={user}.kubeconfig windlass apply -f apps/{user}.yaml")
    server("windlass apply -f apps/portal.yaml -f apps/egress.yaml -f apps/writers.yaml --wait")
    server(f"{COMPOSE} up -d")
    cluster.probes = Probes(cluster.internet.administrators_view(server.host), cluster.outside_log)
    cluster.start_time = cluster.probes.wait_for(KEPT | REPLACED | ACCEPTED, DENIED)
    cluster.pods = pods(cluster, "--all-namespaces")


def test_the_checks_name_what_would_stop(cluster):
    cluster.told = {}
    for machine in (cluster.server, cluster.worker):
        cluster.told[machine] = failed_check(machine)
        assert len(cluster.told[machine]) == len(TOLD[machine.host.name])
        for words in TOLD[machine.host.name]:
            assert message_with(words, cluster.told[machine])


def test_the_remedies_satisfy_the_checks(cluster):
    server = cluster.server
    worker = cluster.worker
    for machine in (server, worker):
        for words in ("close port 8080/tcp", "close port 30080/tcp", "deny connections to the host's port 5432/tcp"):
            machine(quoted("ufw", message_with(words, cluster.told[machine])))
    for policy in ("no-dns", "no-rules"):
        message = message_with(f"networkpolicy default/{policy} would block", cluster.told[server])
        add_egress_rule(cluster, policy, re.search(r"Add the rule (.*) to its", message)[1])
    server("windlass apply -f apps/admit_clients.yaml")
    for words in ("close port 30081/tcp", "namespace bob", "pod default/sealed:", "only `internal` networks"):
        server(quoted("kubectl annotate", message_with(words, cluster.told[server])))

    # The policy `no-rules` no longer closes the node, so the firewall decides.
    (message,) = failed_check(worker)
    assert "pod default/no-rules: the firewall of node worker" in message
    worker(quoted("ufw", message))
    for machine in (server, worker):
        check, *_ = moving_lines(machine)
        machine(check)


def test_the_server_is_upgraded(cluster):
    key = cluster.server.host.data_dir / "state.key"
    cluster.server(f"windlass backup before-upgrade.backup --passphrase-file {key}")
    cluster.switch_time = time.time()
    switch(cluster.server)
    assert pods(cluster, "--all-namespaces") == cluster.pods
    assert failures(cluster.probes.since(cluster.start_time), REPLACED) == []


def test_policies_follow_new_pods_while_the_worker_is_old(cluster):
    replace_peers(cluster)
    assert slice_kinds(cluster) == {"copy"}


def test_the_worker_is_upgraded(cluster):
    switch(cluster.worker)
    wait_for_version(cluster, __version__)
    cluster.end_time = time.time()
    wait_until(lambda: slice_kinds(cluster) == {"shared"})
    cluster.probes.wait_for(KEPT | REPLACED, ACCEPTED | DENIED, start=cluster.end_time + OBSERVED_SECONDS)
    assert pods(cluster, "--all-namespaces") == cluster.pods


def test_only_the_accepted_paths_have_stopped(cluster):
    requests = cluster.probes.since(cluster.start_time)
    print_counts(requests)
    assert {request.path for request in requests} == KEPT | REPLACED | ACCEPTED | DENIED
    assert failures(requests, KEPT) == []
    assert failures(cluster.probes.since(cluster.replacement_time), REPLACED) == []
    assert failures([request for request in requests if request.end < cluster.switch_time], ACCEPTED) == []
    assert successes(cluster.probes.since(cluster.end_time + OBSERVED_SECONDS / 2), ACCEPTED) == []
    assert successes(requests, DENIED) == []
    check_files(cluster)


def test_the_steps_after_the_upgrade_replace_nothing(cluster):
    cluster.server(f"{COMPOSE} up -d")
    cluster.server("windlass status")
    assert pods(cluster, "--all-namespaces") == cluster.pods


def test_policies_follow_new_pods_with_shared_slices(cluster):
    replace_peers(cluster)
    assert slice_kinds(cluster) == {"shared"}
    requests = cluster.probes.since(cluster.start_time)
    print_counts(requests)
    assert failures(requests, KEPT) == []
    assert successes(requests, DENIED) == []


def test_the_worker_goes_back(cluster):
    for namespace in ("ann", "bob", "default", "forum"):
        cluster.server(f"windlass delete releases --all -n {namespace}")
    cluster.server("kubectl annotate -n kube-system service kube-dns windlass.dev/enforce-policies=true")
    key = cluster.server.host.data_dir / "state.key"
    cluster.server(f"windlass backup before-going-back.backup --passphrase-file {key}")
    return_to_previous(cluster.worker)
    cluster.probes.wait_for(KEPT | REPLACED, DENIED)
    assert slice_kinds(cluster) == {"copy"}


def test_the_server_goes_back(cluster):
    return_to_previous(cluster.server)
    wait_for_version(cluster, cluster.previous_version)
    cluster.probes.wait_for(KEPT | REPLACED | (ACCEPTED - STILL_CLOSED), DENIED | STILL_CLOSED)
    cluster.pods = pods(cluster, "--all-namespaces")
    replace_peers(cluster)
    check_files(cluster)
    assert successes(cluster.probes.since(cluster.start_time), DENIED) == []
