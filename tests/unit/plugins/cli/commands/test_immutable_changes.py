"""A change that cannot be made in place names the command that makes it."""

import json
import re

import pytest

from tests.unit.plugins.apiserver.api.test_manifest_merging import BINDING, manifest, service, workload

pytestmark = [pytest.mark.windlass(nodes=1), pytest.mark.long]
TEMPLATES = "volumeClaimTemplates: [{metadata: {name: d}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: %s}}}}]"
POD = "{restartPolicy: Never, nodeSelector: {disk: none}, containers: [{name: main, image: app, args: [%s]}]}"


@pytest.fixture
def apply(user, tmp_path):
    def run(obj):
        path = tmp_path / "app.json"
        path.write_text(json.dumps(obj))
        return user("apply -f", path)

    return run


def claim(size="2Gi", extra="storageClassName: slow", mode="ReadWriteOnce"):
    return manifest(
        "PersistentVolumeClaim",
        f"spec: {{accessModes: [{mode}], resources: {{requests: {{storage: {size}}}}}, {extra}}}",
    )


def reselected(obj):
    return json.loads(json.dumps(obj).replace('{"app": "a"}', '{"app": "b"}'))


def stateful(spec):
    return workload(spec, kind="StatefulSet")


CHANGES = {
    "selector": (workload(), reselected(workload())),
    "daemon-selector": (workload(kind="DaemonSet"), reselected(workload(kind="DaemonSet"))),
    "stateful-selector": (stateful("replicas: 0"), reselected(stateful("replicas: 0"))),
    "service-name": (stateful("serviceName: x"), stateful("serviceName: z")),
    "claim-template": (stateful(TEMPLATES % "1Gi"), stateful(TEMPLATES % "2Gi")),
    "headless": (service(), service("clusterIP: None")),
    "role": (manifest("RoleBinding", BINDING), manifest("RoleBinding", BINDING.replace("view", "edit"))),
    "immutable": (manifest("ConfigMap", "immutable: true, data: {a: x}"), manifest("ConfigMap", "immutable: true, data: {a: z}")),
    "secret-type": (manifest("Secret", "stringData: {a: x}"), manifest("Secret", "type: example.org/x, stringData: {a: x}")),
    "pod": (manifest("Pod", "spec: " + POD % "x"), manifest("Pod", "spec: " + POD % "z")),
    "job": (manifest("Job", "spec: {template: {spec: %s}}" % (POD % "x")), manifest("Job", "spec: {template: {spec: %s}}" % (POD % "z"))),
    "pending-claim": (claim(), claim(extra="storageClassName: fast")),
}  # fmt: skip


@pytest.mark.parametrize("change", CHANGES)
def test_the_hint_names_a_command_that_works(user, apply, change):
    old, new = CHANGES[change]
    assert apply(old).code == 0
    done = apply(new)
    assert done.code == 1
    first, *later = re.findall(r"`windlass ((?:delete|rollout) .*?)`", done.err)
    user.ok(first)
    assert "created" in apply(new).out
    for command in later:
        user.ok(command)


BOUND_CHANGES = [
    (claim(extra="storageClassName: nas"), "`windlass volumes move a --storage-class nas -n "),
    (claim("1Gi"), "`windlass volumes restore a --to NEW_CLAIM --size 1Gi -n "),
    (claim("3Gi"), "`windlass volumes move a --storage-class CLASS -n "),
    (claim(mode="ReadWriteMany"), "accessModes cannot change"),
    (claim(extra=""), "name slow again"),
]


def test_no_hint_deletes_a_volume(user, apply):
    spec = (
        "spec: {storageClassName: slow, accessModes: [ReadWriteOnce], capacity: {storage: 2Gi}, hostPath: {path: /%s}}"
    )
    assert apply(manifest("PersistentVolume", spec % "x")).code == 0
    assert apply(claim()).code == 0
    user.wait("persistentvolumeclaims", "a", lambda obj: obj["status"]["phase"] == "Bound")
    assert apply(manifest("StorageClass", "provisioner: example.org/x")).code == 0
    changes = [
        *BOUND_CHANGES,
        (manifest("PersistentVolume", spec % "z"), "give the object another name"),
        (manifest("StorageClass", "provisioner: example.org/z"), "`windlass volumes move CLAIM --storage-class NAME`"),
    ]
    for new, hint in changes:
        done = apply(new)
        assert done.code == 1
        assert hint in done.err
        assert "windlass delete" not in done.err


def test_a_service_that_stays_headless_names_the_command(user, apply):
    assert apply(service("clusterIP: None")).err == ""
    assert apply(service("clusterIP: None")).err == ""
    (command,) = re.findall(r"`windlass (.*?)`", apply(service()).err)
    user.ok(command)
    assert apply(service()).err == ""
    assert user.get("services", "a")["spec"]["clusterIP"] != "None"
