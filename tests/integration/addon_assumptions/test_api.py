"""Discovery, selectors, subresources and the objects that every cluster has."""

import re
from collections import Counter

import orjson
import pytest

from tests.support.pods import pod_manifest
from tests.support.waiting import wait_until
from windlass import ApiError
from windlass.apimachinery.status import to_status

CORE = "/api/v1/namespaces/default"
RBAC = "/apis/rbac.authorization.k8s.io/v1"
SEMANTIC_VERSION = re.compile(r"v(\d+)\.(\d+)\.(?:0|[1-9]\d*)(\+[0-9A-Za-z-]+(\.[0-9A-Za-z-]+)*)?")
"""Without a pre-release part, which a chart's `kubeVersion: ">=1.21.0"` would reject."""
WIDGETS = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: widgets, kind: Widget}
  versions:
    - name: v1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
      subresources:
        status: {}
        scale: {specReplicasPath: .spec.size, statusReplicasPath: .status.size}
"""


def deployment(name):
    template = {"metadata": {"labels": {"app": name}}, "spec": pod_manifest()["spec"]}
    spec = {"replicas": 0, "selector": {"matchLabels": {"app": name}}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}


def discovered(api, path, name):
    [found] = [resource for resource in api.get(path)["resources"] if resource["name"] == name]
    return found


@pytest.fixture(scope="module")
def widget(cluster):
    cluster.apply(WIDGETS)
    cluster.apply("{apiVersion: example.com/v1, kind: Widget, metadata: {name: one}, spec: {size: 1}}")
    return "/apis/example.com/v1/namespaces/default/widgets/one"


def test_the_version_is_semantic(api):
    """Longhorn, descheduler and prometheus-operator parse `gitVersion`. KEDA reads `minor` as a number."""
    version = api.get("/version")
    parsed = SEMANTIC_VERSION.fullmatch(version["gitVersion"])
    assert parsed.group(1, 2) == (version["major"], version["minor"])


def test_evictions_are_discovered(api):
    """The descheduler exits without this entry, and kured's drain would delete pods despite their budgets."""
    eviction = discovered(api, "/api/v1", "pods/eviction")
    assert (eviction["group"], eviction["version"], eviction["kind"]) == ("policy", "v1", "Eviction")


def test_snapshots_are_discovered_without_their_definitions(api):
    """CloudNativePG offers snapshot backups if discovery has the kind. The snapshot controller lists all three."""
    group = "/apis/snapshot.storage.k8s.io/v1"
    assert discovered(api, group, "volumesnapshots")["kind"] == "VolumeSnapshot"
    listed = [api.names(f"{group}/volumesnapshot{end}", limit="1") for end in ("s", "contents", "classes")]
    assert listed == [[], [], ["standard"]]


@pytest.mark.parametrize("group", ["security.openshift.io", "monitoring.coreos.com"])
def test_an_absent_group_is_not_found(api, group):
    """CloudNativePG takes 404 to mean that an optional API is absent, and exits on any other error."""
    with pytest.raises(ApiError) as raised:
        api.get(f"/apis/{group}/v1")
    assert raised.value.code == 404


def test_every_discovered_version_lists_its_resources(api):
    """Kyverno and Argo CD read all of discovery."""
    versions = [version["groupVersion"] for group in api.get("/apis")["groups"] for version in group["versions"]]
    assert [version for version in versions if not api.get(f"/apis/{version}")["resources"]] == []


def test_a_custom_kind_has_a_schema(api, widget):
    """Kyverno builds its type converter from OpenAPI v3, and finds a schema by its group, version and kind."""
    entry = wait_until(lambda: api.get("/openapi/v3")["paths"].get("apis/example.com/v1"))
    schemas = api.get(entry["serverRelativeURL"].partition("?")[0])["components"]["schemas"]
    kinds = [kind for schema in schemas.values() for kind in schema.get("x-kubernetes-group-version-kind", ())]
    assert {"group": "example.com", "version": "v1", "kind": "Widget"} in kinds


def test_openapi_v2_is_complete_and_has_each_kind_once(api, widget):
    """Argo CD parses the whole document. That fails on a dangling reference, and a repeated kind loses a schema."""
    text = api.send("GET", "/openapi/v2").decode()
    definitions = orjson.loads(text)["definitions"]
    assert set(re.findall(r'"#/definitions/([^"]+)"', text)) <= definitions.keys()
    kinds = Counter(
        (kind["group"], kind["version"], kind["kind"])
        for schema in definitions.values()
        for kind in schema.get("x-kubernetes-group-version-kind", ())
    )
    assert set(kinds.values()) == {1}


def test_a_response_shows_that_the_server_limits_requests(cluster, api):
    """Flux turns off its own rate limit if this request returns the header."""
    token = api.account("pinger", {"nonResourceURLs": ["/livez/ping"], "verbs": ["head"]})
    headers, _ = api.request_as(token, f"{cluster.server}/livez/ping", "HEAD")
    assert headers["X-Kubernetes-PF-FlowSchema-UID"]


def test_an_immutable_field_is_reported_as_invalid_with_causes(api):
    """prometheus-operator reads the causes, and replaces the StatefulSet. So does Flux with `force`."""
    path = "/apis/apps/v1/namespaces/default/statefulsets"
    spec = {**deployment("fixed")["spec"], "serviceName": "first"}
    api.post(path, {"metadata": {"name": "fixed"}, "spec": spec})
    with pytest.raises(ApiError) as raised:
        api.patch(f"{path}/fixed", {"spec": {"serviceName": "second"}})
    status = to_status(raised.value)
    assert (status["code"], status["reason"]) == (422, "Invalid")
    assert [cause["field"] for cause in status["details"]["causes"]] == ["spec"]


def test_the_endpoints_of_a_service_can_be_nodes(cluster, api):
    """prometheus-operator lists the nodes' agents in a headless Service, whose Endpoints it writes itself."""
    ports = [{"name": "https-metrics", "port": 10250}]
    target = {"kind": "Node", "name": "node1"}
    subsets = [{"addresses": [{"ip": "192.0.2.10", "nodeName": "node1", "targetRef": target}], "ports": ports}]
    api.post(f"{CORE}/services", {"metadata": {"name": "agents"}, "spec": {"clusterIP": "None", "ports": ports}})
    api.post(f"{CORE}/endpoints", {"metadata": {"name": "agents"}, "subsets": subsets})
    [mirrored] = wait_until(lambda: cluster.list("endpointslices", label_selector="kubernetes.io/service-name=agents"))
    assert [endpoint["targetRef"] for endpoint in mirrored["endpoints"]] == [target]
    assert api.get(f"{CORE}/endpoints/agents")["subsets"][0]["addresses"] == subsets[0]["addresses"]


def test_a_custom_kind_is_scaled_to_zero(api, widget):
    """KEDA finds a target's Scale by discovery, and omits `replicas` from its update when that is 0."""
    assert discovered(api, "/apis/example.com/v1", "widgets/scale")["group"] == "autoscaling"
    scale = api.get(f"{widget}/scale")
    api.send("PUT", f"{widget}/scale", {**scale, "spec": {}})
    assert api.get(widget)["spec"] == {"size": 0}


def test_helm_s_releases_are_filtered_out(api):
    """ingress-nginx watches Secrets with `type!=`, so that it does not cache every release of Helm."""
    api.post(f"{CORE}/secrets", {"metadata": {"name": "release"}, "type": "helm.sh/release.v1"})
    api.post(f"{CORE}/secrets", {"metadata": {"name": "password"}})
    names = api.names(f"{CORE}/secrets", fieldSelector="type!=helm.sh/release.v1")
    assert "password" in names
    assert "release" not in names


@pytest.mark.parametrize(
    "selectors",
    [
        pytest.param({"fieldSelector": "status.phase=Running"}, id="metrics-server"),
        pytest.param({"fieldSelector": "spec.nodeName=node1,status.phase!=Succeeded,status.phase!=Failed"}, id="kured"),
        pytest.param(
            {"fieldSelector": "spec.nodeName=node1", "labelSelector": "vector.dev/exclude!=true"}, id="vector"
        ),
    ],
)
def test_a_metadata_list_is_selected_by_fields_that_it_omits(cluster, api, selectors):
    """metrics-server caches only the metadata of pods. The other selectors are those of kured and of Vector."""
    cluster.apply(pod_manifest("running"), pod_manifest("pending", nodeSelector={"disk": "none"}))
    cluster.wait_for("pods", "running", lambda pod: pod["status"]["phase"] == "Running")
    accept = {"Accept": "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"}
    [item] = api.get(f"{CORE}/pods", accept, **selectors)["items"]
    assert item["metadata"]["name"] == "running"
    assert item.keys() == {"apiVersion", "kind", "metadata"}


def test_a_secret_s_metadata_is_read_without_its_data(api):
    """cert-manager and External Secrets cache Secrets in this form. They prefer protobuf, and accept JSON."""
    api.post(f"{CORE}/secrets", {"metadata": {"name": "key"}, "stringData": {"key": "hidden"}})
    form = "as=PartialObjectMetadata;g=meta.k8s.io;v=v1"
    accept = {"Accept": f"application/vnd.kubernetes.protobuf;{form},application/json;{form},application/json"}
    body = api.send("GET", f"{CORE}/secrets/key", headers=accept)
    assert b"PartialObjectMetadata" in body
    assert b"hidden" not in body
    assert b"aGlkZGVu" not in body


def test_a_dry_run_of_an_unchanged_manifest_shows_no_drift(cluster, api):
    """Flux compares each object with a dry run of its manifest, and applies it again if they differ."""
    path = "/apis/apps/v1/namespaces/default/deployments/steady"
    options = {"kind": "apply-patch+yaml", "fieldManager": "kustomize-controller", "force": "true"}
    api.patch(path, deployment("steady"), **options)
    stored = cluster.wait_for("deployments", "steady", lambda it: it["status"]["observedGeneration"] == 1)
    tried = api.patch(path, deployment("steady"), dryRun="All", **options)
    assert tried["spec"] == stored["spec"]
    assert tried["metadata"]["generation"] == 1


def test_managed_fields_are_taken_over(api):
    """Flux replaces kubectl's entry in `managedFields` with its own, so that its next apply removes kubectl's keys."""
    path = f"{CORE}/configmaps/adopted"
    manifest = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "adopted"}}
    created = api.post(f"{CORE}/configmaps", {**manifest, "data": {"old": "1"}}, fieldManager="kubectl")
    [entry] = created["metadata"]["managedFields"]
    taken = {**entry, "manager": "flux", "operation": "Apply"}
    api.patch(path, [{"op": "replace", "path": "/metadata/managedFields", "value": [taken]}], "json-patch+json")
    applied = api.patch(path, {**manifest, "data": {"new": "2"}}, "apply-patch+yaml", fieldManager="flux")
    assert applied["data"] == {"new": "2"}


def test_a_patched_variable_starts_a_rollout(cluster, api):
    """Reloader restarts a workload by merging one variable into a container, which it finds by name."""
    cluster.apply(deployment("reloaded"))
    cluster.wait_for("deployments", "reloaded", lambda it: it["status"]["observedGeneration"] == 1)
    [container] = pod_manifest()["spec"]["containers"]
    change = {"name": container["name"], "env": [{"name": "CONFIG_HASH", "value": "2"}]}
    patch = {"spec": {"template": {"spec": {"containers": [change]}}}}
    api.patch("/apis/apps/v1/namespaces/default/deployments/reloaded", patch)
    wait_until(lambda: len(cluster.list("replicasets", label_selector="app=reloaded")) == 2)


@pytest.mark.parametrize("role", ["view", "edit", "admin"])
def test_an_add_on_extends_the_default_roles(api, role):
    """cert-manager, Flux, Kyverno and External Secrets label a ClusterRole to let users read their kinds."""
    rule = {"apiGroups": ["example.com"], "resources": [f"{role}s"], "verbs": ["get"]}
    labels = {f"rbac.authorization.k8s.io/aggregate-to-{role}": "true"}
    api.post(f"{RBAC}/clusterroles", {"metadata": {"name": f"add-on-{role}", "labels": labels}, "rules": [rule]})
    wait_until(lambda: rule in api.get(f"{RBAC}/clusterroles/{role}")["rules"])
    wait_until(lambda: rule in api.get(f"{RBAC}/clusterroles/admin")["rules"])


def test_the_roles_of_an_aggregated_server_exist(api):
    """metrics-server and KEDA bind these two roles, and do not create them."""
    delegator = api.get(f"{RBAC}/clusterroles/system:auth-delegator")
    reader = api.get(f"{RBAC}/namespaces/kube-system/roles/extension-apiserver-authentication-reader")
    delegated = {resource for rule in delegator["rules"] for resource in rule["resources"]}
    assert delegated == {"tokenreviews", "subjectaccessreviews"}
    assert reader["rules"][0]["resourceNames"] == ["extension-apiserver-authentication"]


def test_an_account_reviews_its_own_rules(api):
    """External Secrets validates a store of its provider `kubernetes` with this review."""
    rule = {"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"]}
    api.account("store", rule)
    user = {"Impersonate-User": "system:serviceaccount:default:store"}
    path = "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews"
    wait_until(lambda: rule in api.post(path, {"spec": {"namespace": "default"}}, user)["status"]["resourceRules"])


@pytest.mark.parametrize(
    ("name", "priority"), [("system-cluster-critical", 2_000_000_000), ("system-node-critical", 2_000_001_000)]
)
def test_the_critical_priorities_work_in_any_namespace(api, name, priority):
    """metrics-server, Calico and local-path-provisioner name them. The descheduler spares pods by their value."""
    pod = api.post(f"{CORE}/pods", pod_manifest("critical", priorityClassName=name), dryRun="All")
    assert pod["spec"]["priority"] == priority
