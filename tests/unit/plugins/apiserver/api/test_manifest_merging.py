"""An object becomes what its file says, whoever wrote it first."""

import base64
import json

import pytest
import yaml

from tests.unit.plugins.apiserver.api.test_manifests import CRD, NAMESPACE, send
from windlass_api.manifests.declared import LAST_APPLIED

GROUPS = {
    "Deployment": "apps/v1",
    "StatefulSet": "apps/v1",
    "DaemonSet": "apps/v1",
    "Job": "batch/v1",
    "PodDisruptionBudget": "policy/v1",
    "NetworkPolicy": "networking.k8s.io/v1",
    "Ingress": "networking.k8s.io/v1",
    "RoleBinding": "rbac.authorization.k8s.io/v1",
    "StorageClass": "storage.k8s.io/v1",
    "Widget": "example.org/v1",
}
PLURALS = {"NetworkPolicy": "networkpolicies", "Ingress": "ingresses", "StorageClass": "storageclasses"}
SSA = {"content-type": "application/apply-patch+yaml"}
MERGE = {"content-type": "application/merge-patch+json"}


def manifest(kind, text="", metadata=""):
    head = {"apiVersion": GROUPS.get(kind, "v1"), "kind": kind}
    return head | yaml.safe_load(f"{{metadata: {{name: a, {metadata}}}, {text}}}")


def workload(spec="", pod="", container="", kind="Deployment", metadata=""):
    pod_spec = f"{{containers: [{{name: main, image: app, {container}}}], {pod}}}"
    template = f"{{metadata: {{labels: {{app: a}}}}, spec: {pod_spec}}}"
    return manifest(kind, f"spec: {{selector: {{matchLabels: {{app: a}}}}, template: {template}, {spec}}}", metadata)


def service(spec=""):
    return manifest("Service", f"spec: {{selector: {{app: a}}, ports: [{{port: 80}}], {spec}}}")


def path_of(obj):
    root = "apis" if "/" in obj["apiVersion"] else "api"
    plural = PLURALS.get(obj["kind"], obj["kind"].lower() + "s")
    namespace = "" if obj["kind"] in ("Namespace", "Node", "StorageClass") else "/namespaces/default"
    return f"/{root}/{obj['apiVersion']}{namespace}/{plural}/a"


async def result_of(api, obj, query=""):
    (result,) = (await send(api, json.dumps(obj), query=query)).json["results"]
    return result


async def files(api, obj, query=""):
    """Apply an object, and check that a dry run predicts the result and that a second apply changes nothing."""
    predicted = await result_of(api, obj, f"dryRun=All&includeObject=true&{query}")
    result = await result_of(api, obj, query)
    assert "error" not in result, result
    stored = await api.get(path_of(obj))
    assert content(predicted["object"]) == content(stored)
    assert (await result_of(api, obj, query))["action"] == "unchanged"
    assert await api.get(path_of(obj)) == stored
    return result


async def client_side(api, obj, manager="kubectl-client-side-apply"):
    metadata = {"annotations": {}, **obj["metadata"]}
    record = {LAST_APPLIED: json.dumps(obj | {"metadata": metadata})}
    annotated = obj | {"metadata": metadata | {"annotations": metadata["annotations"] | record}}
    await api.ok("POST", f"{path_of(obj).removesuffix('/a')}?fieldManager={manager}", annotated)


async def server_side(api, obj, manager="kubectl"):
    await api.ok("PATCH", f"{path_of(obj)}?fieldManager={manager}", obj, headers=SSA)


async def previous_release(api, obj):
    await server_side(api, obj, "windlass-apply")


async def edit(api, obj, text, manager="kubectl-edit"):
    await api.ok("PATCH", f"{path_of(obj)}?fieldManager={manager}", yaml.safe_load(text), headers=MERGE)


def content(obj):
    """Return an object without what the server allocates or records."""
    obj = json.loads(json.dumps(obj))
    metadata = obj.pop("metadata")
    obj.pop("status", None)
    if obj["kind"] == "Service":
        for name in ("clusterIP", "clusterIPs", "healthCheckNodePort"):
            obj["spec"][name] = name in obj["spec"]
        for port in obj["spec"].get("ports", ()):
            port["nodePort"] = "nodePort" in port
    annotations = {key: value for key, value in metadata.get("annotations", {}).items() if "daemonset" not in key}
    return obj | {"labels": metadata.get("labels", {}), "annotations": annotations}


async def keys(api, obj):
    data = (await api.get(path_of(obj))).get("data", {})
    if obj["kind"] == "Secret":
        return {key: base64.b64decode(value).decode() for key, value in data.items()}
    return data


async def check_equals_fresh(api, obj):
    stored = content(await api.get(path_of(obj)))
    stored["annotations"].pop(LAST_APPLIED, None)
    await api.ok("DELETE", path_of(obj))
    await files(api, obj)
    assert stored == content(await api.get(path_of(obj)))


FIRST_WRITERS = pytest.mark.parametrize("first", [files, previous_release, client_side, server_side])
KUBECTL = pytest.mark.parametrize("kubectl", [client_side, server_side])
POLICY = "spec: {podSelector: {}, ingress: [{}], %s}"
BUDGET = "spec: {selector: {matchLabels: {app: a}}, %s}"
BINDING = "roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}"
PAIRS = {
    "recreate": (workload(), workload("strategy: {type: Recreate}")),
    "surge": (workload("strategy: {rollingUpdate: {maxSurge: 1}}"), workload("strategy: {type: Recreate}")),
    "stateful": (workload(kind="StatefulSet"), workload("updateStrategy: {type: OnDelete}", kind="StatefulSet")),
    "daemon": (workload(kind="DaemonSet"), workload("updateStrategy: {type: OnDelete}", kind="DaemonSet")),
    "probe": (workload(), workload(container="livenessProbe: {httpGet: {port: 80}}")),
    "handler": (
        workload(container="readinessProbe: {httpGet: {port: 80}}, lifecycle: {preStop: {httpGet: {port: 80}}}"),
        workload(container="readinessProbe: {exec: {command: [x]}}, lifecycle: {preStop: {sleep: {seconds: 1}}}"),
    ),
    "default-volume": (workload(pod="volumes: [{name: v}]"), workload(pod="volumes: [{name: v, secret: {secretName: s}}]")),
    "volume": (
        workload(pod="volumes: [{name: v, configMap: {name: c}}]"),
        workload(pod="volumes: [{name: v, emptyDir: {}}]"),
    ),
    "env": (
        workload(container="env: [{name: A, value: x}, {name: B, value: y}]"),
        workload(container="env: [{name: A, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]"),
    ),
    "account": (workload(), workload(pod="serviceAccountName: x")),
    "old-account": (workload(pod="serviceAccount: x"), workload(pod="serviceAccount: z")),
    "metadata": (workload(), workload(metadata="labels: {x: z}, annotations: {x: z}")),
    "node-port": (service(), service("type: NodePort, externalTrafficPolicy: Local")),
    "balancer": (service(), service("type: LoadBalancer, externalTrafficPolicy: Local, sessionAffinity: ClientIP")),
    "external": (service("type: NodePort"), manifest("Service", "spec: {type: ExternalName, externalName: x, ports: [{port: 80}]}")),
    "budget": (manifest("PodDisruptionBudget", BUDGET % "minAvailable: 1"), manifest("PodDisruptionBudget", BUDGET % "maxUnavailable: 1")),
    "egress": (manifest("NetworkPolicy", POLICY % ""), manifest("NetworkPolicy", POLICY % "egress: [{}]")),
    "subjects": (manifest("RoleBinding", BINDING), manifest("RoleBinding", BINDING + ", subjects: [{kind: User, name: u}]")),
    "keys": (manifest("ConfigMap", "data: {a: x, b: x}"), manifest("ConfigMap", "data: {a: x}")),
    "binary": (manifest("ConfigMap", "data: {a: x, b: x}"), manifest("ConfigMap", "data: {a: x}, binaryData: {b: eA==}")),
    "string-data": (manifest("Secret", "stringData: {a: x, b: x}"), manifest("Secret", "stringData: {a: x}")),
    "moved-key": (manifest("Secret", "stringData: {a: x, b: x}"), manifest("Secret", "stringData: {a: x}, data: {b: eg==}")),
}  # fmt: skip


@pytest.mark.long
@FIRST_WRITERS
@pytest.mark.parametrize("pair", PAIRS)
async def test_a_changed_file_gives_what_a_fresh_apply_gives(api, first, pair):
    for old, new in (PAIRS[pair], PAIRS[pair][::-1]):
        await first(api, old)
        await files(api, new)
        await check_equals_fresh(api, new)
        await api.ok("DELETE", path_of(new))


@pytest.mark.long
@KUBECTL
@pytest.mark.parametrize("pair", PAIRS)
async def test_a_field_that_kubectl_shares_leaves_with_the_file(api, kubectl, pair):
    for old, new in (PAIRS[pair], PAIRS[pair][::-1]):
        await kubectl(api, old)
        assert (await files(api, old))["action"] == "unchanged"
        await files(api, new)
        await check_equals_fresh(api, new)
        await api.ok("DELETE", path_of(new))


@KUBECTL
async def test_a_job_and_a_custom_resource_lose_what_kubectl_applied(api, kubectl):
    job = "spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: app}]}}, %s}"
    await kubectl(api, manifest("Job", job % "ttlSecondsAfterFinished: 5"))
    await files(api, manifest("Job", job % ""))
    assert "ttlSecondsAfterFinished" not in (await api.get(path_of(manifest("Job"))))["spec"]
    await send(api, NAMESPACE, CRD, "{apiVersion: example.org/v1, kind: Widget, metadata: {name: w}}")
    await kubectl(api, manifest("Widget", "spec: {size: 1}", "labels: {x: z}"))
    await files(api, manifest("Widget", "spec: {size: 1}"))
    await check_equals_fresh(api, manifest("Widget", "spec: {size: 1}"))


FULL = workload("replicas: 3", container="env: [{name: A, value: x}]", metadata="labels: {app: a, x: z}")
SETTINGS = manifest("ConfigMap", "data: {a: x, b: x}", "labels: {app: a, x: z}")
PATCHES = [
    (
        manifest("PodDisruptionBudget", BUDGET % "minAvailable: 1", "labels: {app: a}"),
        manifest("PodDisruptionBudget", "", "labels: {app: a, mine: x}"),
    ),
    (
        manifest("Secret", "type: Opaque, data: {a: eA==}", "labels: {app: a}"),
        manifest("Secret", "type: Opaque, data: {mine: eA==}", "labels: {app: a}"),
    ),
    (
        manifest("Ingress", "spec: {ingressClassName: x, rules: [{host: example.org}]}"),
        manifest("Ingress", "spec: {ingressClassName: x}", "annotations: {mine: x}"),
    ),
    (manifest("Node", "", "labels: {app: a, x: z}"), manifest("Node", "", "labels: {app: a}")),
    (FULL, manifest("Deployment", "", "labels: {app: a, mine: x}")),
    (FULL, manifest("Deployment", "spec: {replicas: 3, template: {spec: {containers: [{name: main, tty: true}]}}}")),
    (SETTINGS, manifest("ConfigMap", "", "labels: {app: a, mine: x}")),
    (SETTINGS, manifest("ConfigMap", "data: {mine: x}", "labels: {app: a}")),
    (manifest("Secret", "type: Opaque, stringData: {a: x}"), manifest("Secret", "type: Opaque, stringData: {mine: x}")),
    (service(), manifest("Service", "spec: {ports: [{port: 80, name: http}], sessionAffinity: None}")),
    (manifest("Namespace", "", "labels: {x: z}"), manifest("Namespace", "", "labels: {mine: x}")),
    (
        manifest("Namespace", "", "labels: {app: a, x: z}"),
        manifest("Namespace", "", "labels: {app: a}, annotations: {windlass.dev/adds-labels: app}"),
    ),
]


def contains(whole, part):
    if isinstance(part, dict):
        return all(key in whole and contains(whole[key], value) for key, value in part.items())
    if isinstance(part, list):
        return len(whole) == len(part) and all(map(contains, whole, part, strict=True))
    return whole == part


@KUBECTL
@pytest.mark.parametrize(("theirs", "patch"), PATCHES)
async def test_a_patch_removes_nothing_of_kubectl(api, kubectl, theirs, patch):
    await kubectl(api, theirs)
    before = content(await api.get(path_of(theirs)))
    assert "warnings" not in await files(api, patch)
    assert contains(content(await api.get(path_of(theirs))), before)
    await files(api, manifest(theirs["kind"], "", "annotations: {windlass.dev/adds-labels: app}"))
    assert contains(content(await api.get(path_of(theirs))), before)


@KUBECTL
async def test_a_patch_conflicts_with_what_kubectl_applied(api, kubectl):
    await kubectl(api, FULL)
    result = await result_of(api, manifest("Deployment", "spec: {replicas: 1}"))
    assert result["hint"].startswith("kubectl has set spec.replicas;")


@KUBECTL
async def test_a_file_that_only_changes_some_keys_keeps_the_others(api, kubectl):
    await kubectl(api, manifest("Secret", "type: Opaque, stringData: {user: u, password: old}"))
    patch = manifest("Secret", "type: Opaque, stringData: {password: new}")
    (warning,) = (await files(api, patch))["warnings"]
    assert warning.startswith("it keeps keys that the file does not have: user;")
    assert await keys(api, patch) == {"user": "u", "password": "new"}
    assert "old" not in json.dumps((await api.get(path_of(patch)))["metadata"])


@KUBECTL
async def test_the_first_apply_after_an_upgrade_changes_nothing(api, kubectl):
    for theirs, ours in ((FULL, workload()), (SETTINGS, manifest("ConfigMap", "data: {a: x}"))):
        await kubectl(api, theirs)
        await previous_release(api, ours)
        before = await api.get(path_of(ours))
        await files(api, ours)
        assert await api.get(path_of(ours)) == before


async def test_an_upgrade_removes_only_the_keys_that_the_file_last_had(api):
    await previous_release(api, manifest("Secret", "stringData: {a: x, earlier: x}"))
    await previous_release(api, manifest("Secret", "stringData: {a: x, b: x, rotated: x}"))
    secret = manifest("Secret", "stringData: {a: x}")
    await edit(api, secret, "stringData: {rotated: z}", "controller")
    (warning,) = (await files(api, secret))["warnings"]
    assert "does not have: earlier;" in warning
    assert await keys(api, secret) == {"a": "x", "earlier": "x", "rotated": "z"}


async def test_an_upgrade_removes_the_record_of_an_old_password(api):
    await client_side(api, manifest("Secret", "stringData: {password: old}"))
    secret = manifest("Secret", "stringData: {password: new}")
    await previous_release(api, secret)
    await edit(api, secret, "metadata: {labels: {x: z}}", "controller")
    await files(api, secret)
    assert "annotations" not in (await api.get(path_of(secret)))["metadata"]


async def test_string_data_overwrites_as_in_a_plain_apply(api):
    secret = manifest("Secret", "stringData: {a: x, b: null, c: é}, data: {a: eg==}")
    await server_side(api, secret, "windlass-apply")
    plain = await keys(api, secret)
    await edit(api, secret, "stringData: {a: edited}")
    await files(api, secret)
    assert await keys(api, secret) == plain


async def test_the_plain_api_is_unchanged(api):
    await previous_release(api, manifest("Secret", "stringData: {a: x, b: x}"))
    await previous_release(api, manifest("Secret", "stringData: {a: x}"))
    assert await keys(api, manifest("Secret")) == {"a": "x", "b": "x"}
    await previous_release(api, workload())
    recreate = workload("strategy: {type: Recreate}")
    assert (
        await api.call("PATCH", f"{path_of(recreate)}?fieldManager=windlass-apply", recreate, headers=SSA)
    ).status == 422


async def test_the_fields_of_other_tools_stay(api):
    await client_side(api, SETTINGS, "argocd-controller")
    await edit(api, SETTINGS, "data: {edited: x}")
    ours = manifest("ConfigMap", "data: {a: x, edited: z}")
    await files(api, ours, "force=true")
    assert await keys(api, ours) == {"a": "x", "b": "x", "edited": "z"}
    assert LAST_APPLIED in (await api.get(path_of(ours)))["metadata"]["annotations"]


@KUBECTL
async def test_edits_and_another_field_manager_still_conflict(api, kubectl):
    await kubectl(api, SETTINGS)
    changed = manifest("ConfigMap", "data: {a: z, b: x}")
    assert (await result_of(api, changed, "fieldManager=operator"))["error"]["code"] == 409
    await edit(api, SETTINGS, "data: {a: edited, c: x}")
    assert (await result_of(api, changed))["hint"].startswith("kubectl has set data.a;")
    await files(api, changed, "force=true")
    assert await keys(api, changed) == {"a": "z", "b": "x", "c": "x"}


async def test_an_edit_that_the_file_has_adopted_leaves_with_it(api):
    await files(api, manifest("ConfigMap", "data: {a: x}"))
    await edit(api, SETTINGS, "{data: {b: x, c: x}, metadata: {labels: {x: z, other: z}}}")
    await files(api, manifest("ConfigMap", "data: {a: x, b: x}", "labels: {x: z}"))
    await files(api, manifest("ConfigMap", "data: {a: x}"))
    assert await keys(api, SETTINGS) == {"a": "x", "c": "x"}
    assert (await api.get(path_of(SETTINGS)))["metadata"]["labels"] == {"other": "z"}


async def test_the_file_warns_when_it_reverts_a_later_kubectl_apply(api):
    ours = manifest("ConfigMap", "data: {a: x, b: x}")
    await files(api, ours)
    await server_side(api, manifest("ConfigMap", "data: {a: z}"), "kubectl&force=true")
    assert (await files(api, ours))["warnings"] == ["the file replaces what `kubectl apply` had set: data.a"]


async def test_a_default_of_kubectl_create_yields_but_an_edit_conflicts(api):
    recreate = workload("strategy: {type: Recreate}")
    await api.ok("POST", f"{path_of(recreate).removesuffix('/a')}?fieldManager=kubectl-create", workload())
    await edit(api, recreate, "spec: {strategy: {rollingUpdate: {maxSurge: 3}}}")
    assert (await result_of(api, recreate))["hint"].startswith("kubectl has set spec.strategy.rollingUpdate;")
    await edit(api, recreate, "spec: {strategy: {rollingUpdate: {maxSurge: 4}}}", "windlass-dashboard")
    await edit(api, recreate, "spec: {replicas: 9}", "controller")
    assert "controller has set" in (await result_of(api, workload("replicas: 2, strategy: {type: Recreate}")))["hint"]
    assert (await files(api, recreate))["warnings"] == [
        "the file replaces what the dashboard had set: spec.strategy.rollingUpdate"
    ]


@KUBECTL
async def test_releasing_an_object_leaves_what_kubectl_applied(api, kubectl):
    await kubectl(api, SETTINGS)
    await kubectl(api, manifest("Secret", "stringData: {a: x}"))
    patch = manifest("Secret", "stringData: {mine: x}")
    anchor = yaml.safe_dump(manifest("Service", "spec: {ports: [{port: 1}]}"))
    assert (await send(api, anchor, yaml.safe_dump(SETTINGS), yaml.safe_dump(patch), query="applySet=s")).status == 200
    assert (await send(api, anchor, query="applySet=s&prune=true")).status == 200
    assert await keys(api, SETTINGS) == {"a": "x", "b": "x"}
    assert await keys(api, patch) == {"a": "x"}


async def test_the_default_service_account_is_only_patched(api):
    path = "/api/v1/namespaces/default/serviceaccounts/default"
    theirs = manifest("ServiceAccount", "imagePullSecrets: [{name: x}], automountServiceAccountToken: false")
    await api.ok("PATCH", f"{path}?fieldManager=kubectl", theirs | {"metadata": {"name": "default"}}, headers=SSA)
    patch = manifest("ServiceAccount", "automountServiceAccountToken: false") | {"metadata": {"name": "default"}}
    assert (await result_of(api, patch))["action"] == "unchanged"
    assert (await api.get(path))["imagePullSecrets"] == [{"name": "x"}]


@pytest.mark.parametrize("record", ["{", "[]", '{"apiVersion": "v1", "metadata": 1, "data": {"a": "x", "b": []}}'])
async def test_a_damaged_record_removes_nothing(api, record):
    await client_side(api, SETTINGS)
    damage = json.dumps({"metadata": {"annotations": {LAST_APPLIED: record}}})
    await edit(api, SETTINGS, damage, "kubectl-client-side-apply")
    await files(api, manifest("ConfigMap", "data: {a: x}"))
    assert await keys(api, SETTINGS) == {"a": "x", "b": "x"}


async def test_a_key_of_kubectl_create_leaves_after_kubectl_apply(api):
    await client_side(api, manifest("ConfigMap", "data: {a: x, b: x, c: x}"), "kubectl-create")
    await edit(api, SETTINGS, "metadata: {labels: {x: z}}", "kubectl-client-side-apply")
    await files(api, manifest("ConfigMap", "data: {a: x, c: z}"))
    assert await keys(api, SETTINGS) == {"a": "x", "c": "z"}


async def test_a_key_that_was_edited_after_kubectl_apply_stays(api):
    await client_side(api, SETTINGS)
    await edit(api, SETTINGS, "data: {b: edited}")
    await files(api, manifest("ConfigMap", "data: {a: x}"))
    assert await keys(api, SETTINGS) == {"a": "x", "b": "edited"}


async def test_a_key_that_another_applier_shares_stays(api):
    await server_side(api, manifest("Secret", "data: {a: eA==}"), "operator")
    await files(api, manifest("Secret", "stringData: {a: x, b: x}"))
    await files(api, manifest("Secret"))
    assert await keys(api, manifest("Secret")) == {"a": "x"}


async def test_replacing_a_handler_of_kubectl_create_is_a_conflict(api):
    old, new = PAIRS["handler"]
    await api.ok("POST", f"{path_of(old).removesuffix('/a')}?fieldManager=kubectl-create", old)
    assert "readinessProbe.httpGet" in (await result_of(api, new))["hint"]
    await files(api, new, "force=true")
    await check_equals_fresh(api, new)
