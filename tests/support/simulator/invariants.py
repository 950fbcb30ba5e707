"""What must be true after every step. `expect` marks what may take a while, and `assert` what must never be false."""

import base64
import json

from tests.support.simulator.clients import NO_RESPONSE, by_name, expect, get, request, retry
from tests.support.simulator.ledger import SECRETS
from windlass.cli.local.datadir import DataDir
from windlass.objects import is_condition_true
from windlass.plugin.hostfs.files import read_or_empty
from windlass_cluster.zookeeper.member_dir import MemberDir
from windlass_cluster.zookeeper.observation import probe
from windlass_cluster.zookeeper.plan import Mode
from windlass_hostlib.encryption import Stage, setting_of

SERVICES = "/api/v1/namespaces/default/services"
"""Administrators, nodes and the simulation's user may all read them."""


def check(world, control_planes, nodes):
    """Compare the cluster, or a drill of it, with the ledger."""
    ledger = world.ledger
    for machine in nodes:
        retry(has_plugins, machine, ledger.objects.plugins)
    retry(nodes_are_healthy, control_planes[0], nodes, ledger.version)
    if len(control_planes) > 1:
        retry(tolerates_a_failure, control_planes[0])
    if "encrypted" in world.facts:
        retry(network_is_encrypted, control_planes[0])
    for machine in control_planes:
        retry(revoked_stays_revoked, machine, ledger)
        retry(has_secrets, machine, ledger.objects.secrets)
        for application in ledger.objects.revisions:
            retry(runs_with_its_data, machine, application, ledger)
        if "user" in world.facts:
            retry(has_access, machine, ledger.user)


def has_plugins(machine, expected):
    rollouts = machine.file(machine.data_dir / "rollouts")
    installed = {plugin["name"] for plugin in json.loads(read_or_empty(rollouts / "plugins.json") or "[]")}
    expect(installed == expected, f"{machine.name} has the plugins {installed} instead of {expected}")
    journal = json.loads(read_or_empty(rollouts / "journal.json") or "{}")
    is_idle = not journal.get("rollout") or journal["state"] == "Done"
    expect(is_idle, f"{machine.name} has not finished its rollout: {journal}")


def nodes_are_healthy(control_plane, machines, version):
    nodes = by_name(control_plane, "/api/v1/nodes")
    expect(nodes.keys() == {machine.name for machine in machines}, f"the cluster has the nodes {list(nodes)}")
    for machine in machines:
        node = nodes[machine.name]
        conditions = node["status"].get("conditions")
        expect(is_condition_true(conditions, "Ready"), f"{machine.name} is not Ready: {conditions}")
        expect(not node["spec"].get("taints"), f"{machine.name} has taints: {node['spec']}")
        info = node["status"]["nodeInfo"]
        expect(info["bootID"] == machine.boot_id, f"{machine.name} has not reported since its boot")
        expect(info["kubeletVersion"].endswith(version), f"{machine.name} runs {info['kubeletVersion']}")
        request(control_plane, "GET", f"/api/v1/nodes/{machine.name}/proxy/healthz")
        change = {"metadata": {"labels": {"is-writable": "yes"}}}  # a restore writes objects without the API server
        request(control_plane, "PATCH", f"/api/v1/nodes/{machine.name}?dryRun=All", change)


def tolerates_a_failure(machine):
    """A control plane is Ready through the other members of ZooKeeper, even if its own never returns."""
    member_dir = MemberDir(DataDir(machine.file(machine.data_dir)))
    modes = sorted(probe(member_dir, member_dir.roster.members).values())
    expect(modes == [Mode.FOLLOWER, Mode.FOLLOWER, Mode.LEADER], f"the members of ZooKeeper are {modes}")


def network_is_encrypted(machine):
    for name, node in by_name(machine, "/api/v1/nodes").items():
        assert setting_of(node).stage == Stage.ON, f"the traffic of {name} is no longer encrypted"


def has_secrets(machine, acknowledged):
    stored = by_name(machine, SECRETS)
    lost = acknowledged - stored.keys()
    assert not lost, f"{machine.name} has lost acknowledged writes: {sorted(lost)}"
    for name in acknowledged:
        assert base64.b64decode(stored[name]["data"]["name"]).decode() == name


def runs_with_its_data(machine, application, ledger):
    response = application.call(machine)
    lost = ledger.rows[application] - response.rows
    assert not lost, f"the volume in {application.namespace} went back unannounced, and lacks the rows {sorted(lost)}"
    assert response.setting == application.setting, f"{application.namespace} runs without its configuration file"
    revision = ledger.objects.revisions[application]
    expect(response.revision == revision, f"{application.namespace} runs revision {response.revision}, not {revision}")


def is_accepted(machine, credential):
    """Raises NotYetError if the server does not work. It rejects an unknown CA's certificate by closing the connection."""
    get(machine, SERVICES)
    status, text = credential.send(machine, "GET", SERVICES)
    is_rejected = status in (401, 403) or (status == NO_RESPONSE and "timed out" not in text)
    expect(status == 200 or is_rejected, f"{machine.name} has responded with {status} {text}")
    return status == 200


def has_access(machine, credential):
    expect(is_accepted(machine, credential), f"{machine.name} rejects a valid credential")


def has_no_access(machine, credential):
    expect(not is_accepted(machine, credential), f"{machine.name} still accepts the credential")


def revoked_stays_revoked(machine, ledger):
    for description, credential in ledger.revoked.items():
        assert not is_accepted(machine, credential), f"{description} was revoked, but works on {machine.name}"


def why_reports(machine, node, reason):
    """Wait for the diagnosis through the API, which is cheaper than repeating the command."""

    def find_cause():
        problems = get(machine, "/windlass.dev/diagnosis")["problems"]
        found = [one for one in problems if one["object"]["name"] == node.name and one["reason"] == reason]
        expect(found, f"`why` does not report {reason} for {node.name}: {problems}")

    retry(find_cause)
    assert f"node/{node.name}" in machine.windlass("why", "-A", check=False)
