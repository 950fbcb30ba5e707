"""A user who creates the namespaces of a pattern, against an API server."""

import asyncio
import json
from datetime import UTC, datetime, timedelta
from itertools import count
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.support.command_line import run_windlass
from windlass import (
    AdmissionRequest,
    ApiError,
    Decision,
    ForbiddenError,
    NotFoundError,
    UnauthorizedError,
    UserInfo,
)
from windlass.apis import resources as api
from windlass.client import Client, load_kubeconfig
from windlass.testing.clock import FakeClock
from windlass_kinds.objects.access import CREATED_FOR, HAS_USERS, ISOLATION_POLICY, isolation_of
from windlass_users.namespaces import ENFORCE, MEMBER, PRIORITIES
from windlass_users.patterns import creation, guards
from windlass_users.patterns.authorizer import PatternAuthorizer
from windlass_users.patterns.controller import PatternController
from windlass_users.patterns.guards import QUOTA
from windlass_users.patterns.namespace_admission import NamespaceAdmission
from windlass_users.patterns.records import RECORD, TTL

CONTROLLERS = ["namespace", "clusterrole-aggregation", "serviceaccount"]
pytestmark = pytest.mark.windlass(nodes=0, scheduler=False, controllers=CONTROLLERS)
NUMBERS = count()
NETWORK = "external.network.compose.windlass.dev/proxy"
APPLICATION = """
{apiVersion: v1, kind: Namespace, metadata: {name: NAME}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: settings, namespace: NAME}}
---
apiVersion: v1
kind: Pod
metadata: {name: web, namespace: NAME}
spec: {containers: [{name: web, image: web}]}
"""


class Ci:
    """A user with a pattern of its own. `first` and `second` match it."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.name = f"ci{next(NUMBERS)}"
        self.first = f"{self.name}-1"
        self.second = f"{self.name}-2"
        self.kubeconfig = f"{self.name}.kubeconfig"

    def users(self, line, *, fails=False):
        result = run_windlass(["users", *line.split(), "--kubeconfig", str(self.cluster.kubeconfig)])
        assert bool(result.exit_code) == fails, result.output
        return result.output

    def add(self, options=""):
        return self.users(f"add {self.name} --namespaces {self.name}-* --pod-security baseline {options}")

    def windlass(self, line):
        command, *words = line.split()
        result = run_windlass([command, "--kubeconfig", self.kubeconfig, *words])
        assert result.exit_code == 0, result.output
        return result.output

    def call(self, method, *arguments, **options):
        async def with_client():
            async with Client(load_kubeconfig(self.kubeconfig)) as client:
                return await getattr(client, method)(*arguments, **options)

        return asyncio.run(with_client())

    def create(self, name, **metadata):
        return self.call("create", api.NAMESPACES, {"metadata": {"name": name, **metadata}})

    def patch(self, name, **metadata):
        return self.call("patch", api.NAMESPACES, name, {"metadata": metadata})


@pytest.fixture
def cluster(windlass_module_cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return windlass_module_cluster


@pytest.fixture
def ci(cluster):
    return Ci(cluster)


def pod(name="web", **container):
    return {"metadata": {"name": name}, "spec": {"containers": [{"name": "web", "image": "web", **container}]}}


def add_namespace(cluster, name, **metadata):
    cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, **metadata}})


def active(cluster):
    return {one["metadata"]["name"] for one in cluster.list("namespaces") if one["status"]["phase"] == "Active"}


class Snapshot:
    """A cache that has the cluster's present objects."""

    def __init__(self, cluster):
        plurals = ("namespaces", "secrets", "rolebindings", "networkpolicies", "resourcequotas", "limitranges")
        self._objects = {plural: cluster.list(plural, "") for plural in plurals}

    def list(self, resource):
        return self._objects[resource.partition(".")[0]]

    def get(self, resource, namespace, name):
        for obj in self.list(resource):
            if (obj["metadata"].get("namespace", ""), obj["metadata"]["name"]) == (namespace, name):
                return obj
        return None

    def changed(self, _resource, _since):
        return 0, None


def sync(cluster, *, hours=0, reader=None):
    clock = FakeClock(datetime.now(UTC) + timedelta(hours=hours))
    reader = reader or Snapshot(cluster)
    cluster.run(lambda client: PatternController(SimpleNamespace(client=client, reader=reader, clock=clock)).sync())


@pytest.mark.parametrize("options", ["", "--prune --applyset shop -n NAME"])
def test_one_apply_creates_a_guarded_namespace_and_its_objects(cluster, ci, options):
    assert f"can create 10 namespaces named {ci.name}-* (baseline, no end by default)" in ci.add()
    assert f"{ci.name},{ci.name}-*" in ci.users("list")
    Path("app.yaml").write_text(APPLICATION.replace("NAME", ci.first))
    line = f"apply -f app.yaml {options}".replace("NAME", ci.first)
    ci.windlass(f"{line} --dry-run")
    assert ci.first not in active(cluster)
    assert "arning" not in ci.windlass(line)
    again = ci.windlass(line)
    assert again.count("unchanged") == 3, again
    assert "arning" not in again
    assert len(cluster.list("releases", ci.first)) + len(cluster.list("releases", ci.name)) == 1

    metadata = cluster.get("namespaces", ci.first)["metadata"]
    assert metadata["labels"].items() >= {ENFORCE: "baseline", HAS_USERS: "true", MEMBER: "true"}.items()
    assert metadata["annotations"] == {PRIORITIES: "", RECORD: metadata["uid"]}
    assert [isolation_of(policy) for policy in cluster.list("networkpolicies", ci.first)] == ["all"]
    assert cluster.get("resourcequotas", QUOTA, ci.first)["status"]["used"]["requests.memory"] == "32Mi"
    ci.windlass(f"delete namespace {ci.first}")
    assert ci.first not in active(cluster)


def test_a_rejected_object_leaves_a_new_namespace_empty(cluster, ci):
    ci.add()
    application = APPLICATION.replace("NAME", ci.first)
    Path("app.yaml").write_text(application.replace("image: web", "image: web, securityContext: {privileged: true}"))
    result = run_windlass(["apply", "-f", "app.yaml", "--kubeconfig", ci.kubeconfig])
    assert (result.exit_code, "violates PodSecurity" in result.output) == (1, True), result.output
    assert cluster.list("configmaps", ci.first) == []
    Path("app.yaml").write_text(application)
    ci.windlass("apply -f app.yaml")
    assert cluster.get("pods", "web", ci.first)


def test_compose_deploys_to_a_new_namespace(cluster, ci, monkeypatch):
    monkeypatch.setattr("windlass_compose.facts.inspection.RESPONSE_SECONDS", 0)  # no node inspects the image
    ci.add()
    services = {"web": {"image": "nginx", "ports": ["8080:80"], "networks": ["default", "proxy"]}}
    Path("compose.yaml").write_text(json.dumps({"services": services, "networks": {"proxy": {"external": True}}}))
    output = ci.windlass(f"compose -p {ci.first} up --no-start")
    assert "cannot lock" not in output
    assert cluster.get("deployments", "web", ci.first)
    assert NETWORK not in cluster.get("namespaces", ci.first)["metadata"]["labels"]


def test_the_guards_apply_to_the_first_request(ci):
    ci.add("--quota pods=1")

    async def work():
        async with Client(load_kubeconfig(ci.kubeconfig)) as client:
            await client.create(api.NAMESPACES, {"metadata": {"name": ci.first}})
            with pytest.raises(ForbiddenError, match="violates PodSecurity"):
                await client.create(api.PODS, pod(securityContext={"privileged": True}), ci.first)
            await client.create(api.PODS, pod(), ci.first)
            with pytest.raises(ForbiddenError, match="exceeded quota"):
                await client.create(api.PODS, pod("second"), ci.first)

    asyncio.run(work())


@pytest.mark.parametrize(
    ("plural", "name"), [("networkpolicies", ISOLATION_POLICY), ("resourcequotas", QUOTA), ("limitranges", QUOTA)]
)
def test_no_pod_is_accepted_until_a_missing_guard_is_restored(cluster, ci, plural, name):
    ci.add()
    ci.create(ci.first)
    cluster.delete(plural, name, ci.first)
    with pytest.raises(ForbiddenError, match="has no quota or isolation yet"):
        cluster.run(lambda client: client.create(api.PODS, pod(), ci.first))
    sync(cluster)
    ci.call("create", api.PODS, pod(), ci.first)


def test_an_interrupted_creation_gives_no_access_and_is_completed(cluster, ci, monkeypatch):
    async def fail(*_):
        raise ForbiddenError("interrupted")

    activate = guards._activate_quota
    ci.add()
    monkeypatch.setattr("windlass_users.patterns.guards._activate_quota", fail)
    with pytest.raises(ForbiddenError, match="interrupted"):
        ci.create(ci.first)
    monkeypatch.setattr("windlass_users.patterns.guards._activate_quota", activate)
    with pytest.raises(ForbiddenError, match="cannot list"):
        ci.call("list", api.PODS, ci.first)
    with pytest.raises(ForbiddenError, match="has no quota or isolation yet"):
        cluster.run(lambda client: client.create(api.PODS, pod(), ci.first))
    sync(cluster)
    ci.call("create", api.PODS, pod(), ci.first)


def test_the_user_cannot_change_a_guard_whatever_its_role(cluster, ci):
    ci.add("--role cluster-admin")
    ci.create(ci.first)
    objects = ((api.NETWORKPOLICIES, ISOLATION_POLICY), (api.RESOURCEQUOTAS, QUOTA), (api.LIMITRANGES, QUOTA))
    for resource, name in objects:
        with pytest.raises(ForbiddenError, match="guards the namespace"):
            ci.call("delete", resource, name, ci.first)
        with pytest.raises(ForbiddenError, match="guards the namespace"):
            ci.call("patch", resource, name, {"metadata": {"labels": {"a": "b"}}}, ci.first)
    with pytest.raises(ForbiddenError, match="guards the namespace"):
        ci.call("patch", api.RESOURCEQUOTAS, QUOTA, {"status": {"hard": None}}, ci.first, subresource="status")
    ci.call("create", api.RESOURCEQUOTAS, {"metadata": {"name": "own"}}, ci.first)
    cluster.patch("resourcequotas", QUOTA, {"spec": {"hard": {"pods": "99"}}}, ci.first)

    weaker = {"metadata": {"labels": {ENFORCE: "privileged"}}}
    with pytest.raises(ForbiddenError, match="must be restricted or baseline"):
        ci.call("patch", api.NAMESPACES, ci.first, weaker, subresource="status")
    cluster.apply(
        {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding"}
        | {"metadata": {"name": "robot", "namespace": ci.first}}
        | {"roleRef": {"kind": "ClusterRole", "name": "cluster-admin"}}
        | {"subjects": [{"kind": "ServiceAccount", "name": "default"}]}
    )
    as_account = {"Impersonate-User": f"system:serviceaccount:{ci.first}:default"}
    headers = as_account | {"Content-Type": "application/merge-patch+json"}
    path = f"/api/v1/namespaces/{ci.first}"
    with pytest.raises(ForbiddenError, match="must be restricted or baseline"):
        ci.call("raw", "PATCH", path, body=weaker, headers=headers)
    ci.call("raw", "PATCH", path, body={"metadata": {"annotations": {TTL: "1s"}}}, headers=headers)
    assert TTL not in cluster.get("namespaces", ci.first)["metadata"]["annotations"]


def test_a_policy_may_publish_ports_but_not_end_the_isolation(cluster, ci):
    ci.add()
    ci.create(ci.first)
    members = {"podSelector": {"matchLabels": {NETWORK: "true"}}}
    without_users = {"namespaceSelector": {"matchExpressions": [{"key": HAS_USERS, "operator": "DoesNotExist"}]}}

    def create(rule, namespace=ci.first):
        spec = {"podSelector": {}, "ingress": [{"from": [{"podSelector": {}}]}, rule]}
        return ci.call("create", api.NETWORKPOLICIES, {"metadata": {"generateName": "a"}, "spec": spec}, namespace)

    for rule in (
        {},
        {"ports": [{"port": 80}, {"protocol": "TCP"}]},
        {"ports": [{"port": 1, "endPort": 65535}]},
        {"from": [{"podSelector": {}}, {"namespaceSelector": {}}]},
        {"from": [{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "other"}}}]},
        {"from": [{"ipBlock": {"cidr": "0.0.0.0/0"}}]},
        {"from": [{"namespaceSelector": {}} | members]},
        {"from": [without_users]},
    ):
        with pytest.raises(ForbiddenError, match="would end the isolation"):
            create(rule)
    create({"ports": [{"port": 80}]})
    create({"from": [{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": ci.first}}}]})
    create({"from": [without_users | members, {"namespaceSelector": {"matchLabels": {NETWORK: "true"}}}]})
    ci.call("delete", api.NETWORKPOLICIES, create({"from": [members]})["metadata"]["name"], ci.first)
    create({}, ci.name)


def test_the_user_sets_only_harmless_labels(cluster, ci):
    ci.add()
    with pytest.raises(ForbiddenError, match="must be restricted or baseline"):
        ci.create(ci.first, labels={ENFORCE: "privileged"})
    labels = {"team": "bank", MEMBER: "false", f"{ENFORCE}-version": "v1.0", "app.kubernetes.io/managed-by": "Helm"}
    body = {"metadata": {"name": ci.first, "labels": labels, "annotations": {PRIORITIES: "top", RECORD: "mine"}}}
    response = ci.call("raw", "POST", "/api/v1/namespaces", body=body)
    assert f"{ENFORCE}-version, team, {MEMBER}, {RECORD}, {PRIORITIES}" in response.headers["warning"]
    cluster.patch("namespaces", ci.first, {"metadata": {"labels": {"cost": "low"}}})
    before = cluster.get("namespaces", ci.first)["metadata"]
    assert before["annotations"] == {PRIORITIES: "", RECORD: before["uid"]}
    assert before["labels"] == {
        "kubernetes.io/metadata.name": ci.first,
        "app.kubernetes.io/managed-by": "Helm",
        "cost": "low",
        CREATED_FOR: ci.name,
        ENFORCE: "baseline",
        HAS_USERS: "true",
        MEMBER: "true",
    }

    response = ci.call("raw", "PUT", f"/api/v1/namespaces/{ci.first}", body={"metadata": {"name": ci.first}})
    assert HAS_USERS in response.headers["warning"]
    after = cluster.get("namespaces", ci.first)["metadata"]
    del before["labels"]["app.kubernetes.io/managed-by"]
    assert (after["labels"], after["annotations"]) == (before["labels"], before["annotations"])
    assert ci.patch(ci.first, labels={ENFORCE: "restricted"})["metadata"]["labels"][ENFORCE] == "restricted"
    with pytest.raises(ForbiddenError, match=r"must be restricted$"):
        ci.patch(ci.first, labels={ENFORCE: "baseline"})


def test_a_namespace_that_only_matches_is_not_the_users(cluster, ci):
    ci.add()
    own = ci.create(ci.first)["metadata"]
    add_namespace(cluster, ci.second, labels={CREATED_FOR: ci.name}, annotations=own["annotations"] | {TTL: "1s"})
    other = Ci(cluster)
    other.users(f"add {other.name} --namespaces {ci.name}-*")
    for user, name in ((ci, ci.second), (other, ci.first), (ci, "default"), (ci, ci.name)):
        for method, *arguments in (("delete",), ("patch", {"metadata": {"labels": {"a": "b"}}})):
            with pytest.raises(ForbiddenError, match="only the namespaces that it has created"):
                user.call(method, api.NAMESPACES, name, *arguments)
    with pytest.raises(ApiError, match="already exists"):
        ci.create(ci.second)
    sync(cluster, hours=1)
    assert ci.second in active(cluster)
    for user, name in ((ci, ci.second), (other, ci.first)):
        with pytest.raises(ForbiddenError):
            user.call("list", api.SECRETS, name)
    with pytest.raises(ForbiddenError):
        ci.call("list", api.NAMESPACES)


@pytest.mark.parametrize("operation", ["UPDATE", "DELETE"])
def test_admission_rejects_what_a_lagging_cache_has_authorized(cluster, ci, operation):
    ci.add()
    reader = Snapshot(cluster)
    old = {"metadata": {"name": ci.first, "uid": "1"}}
    request = AdmissionRequest(
        *(operation, "", "v1", "Namespace", "namespaces", "", "", ci.first, old if operation == "UPDATE" else None),
        *(old, UserInfo(ci.name), False, reader, [], lambda _: Decision(None)),
    )
    with pytest.raises(ForbiddenError, match="did not create it"):
        NamespaceAdmission().admit(request)


def test_only_names_of_the_pattern_are_created_or_reported_as_absent(cluster, ci):
    ci.add()
    for metadata in ({"name": f"{ci.name}x"}, {"name": f"x{ci.first}"}, {"generateName": "other-"}):
        with pytest.raises(ForbiddenError, match="may only manage namespaces named"):
            ci.call("create", api.NAMESPACES, {"metadata": metadata})
    assert ci.call("list", api.SECRETS, ci.first)["items"] == []
    with pytest.raises(NotFoundError):
        ci.call("get", api.NAMESPACES, ci.first)
    with pytest.raises(NotFoundError):
        ci.call("raw", "GET", f"/api/v1/namespaces/{ci.first}/secrets", params={"watch": "true"})
    with pytest.raises(NotFoundError, match=f'namespaces "{ci.first}" not found'):
        ci.call("raw", "GET", f"/v2/{ci.first}/web/manifests/1")
    with pytest.raises(ForbiddenError):
        ci.call("list", api.SECRETS, "absent")

    person = Ci(cluster)
    person.users(f"add {person.name}")
    with pytest.raises(ForbiddenError, match="cannot create"):
        person.create(ci.first)
    with pytest.raises(ForbiddenError):
        person.call("list", api.SECRETS, ci.first)


def test_concurrent_creations_stay_within_the_limit(cluster, ci):
    ci.add("--max-namespaces 2")

    async def work():
        async with Client(load_kubeconfig(ci.kubeconfig)) as client:
            bodies = ({"metadata": {"name": f"{ci.name}-{number}"}} for number in range(6))
            return await asyncio.gather(*(client.create(api.NAMESPACES, one) for one in bodies), return_exceptions=True)

    errors = [str(result) for result in asyncio.run(work()) if isinstance(result, ForbiddenError)]
    assert len(errors) == 4
    assert "may have 2 namespaces" in errors[0]
    assert sum(one["metadata"]["name"].startswith(f"{ci.name}-") for one in cluster.list("namespaces")) == 2
    with pytest.raises(ForbiddenError, match="may have 2 namespaces"):
        ci.call(
            "raw", "POST", "/api/v1/namespaces", params={"dryRun": "All"}, body={"metadata": {"name": f"{ci.name}-x"}}
        )
    assert "is unchanged" in ci.users(f"add {ci.name} --max-namespaces 3")
    ci.create(f"{ci.name}-x")


def test_a_namespace_that_another_server_has_overtaken_is_deleted(cluster, ci, monkeypatch):
    ci.add("--max-namespaces 1")
    listings = iter(([], [{"metadata": {"name": ci.second}}]))

    async def created_by(*_):
        return next(listings)

    monkeypatch.setattr(creation, "created_by", created_by)
    with pytest.raises(ForbiddenError, match="may have 1 namespaces"):
        ci.create(ci.first)
    assert ci.first not in active(cluster)


def test_a_namespace_is_deleted_at_its_end(cluster, ci):
    ci.add("--namespace-ttl 2d")
    assert ci.create(ci.first)["metadata"]["annotations"][TTL] == "2d"
    ci.create(ci.second, annotations={TTL: "3h"})
    for ttl, message in (("49h", "may be at most 2d"), ("soon", "not a positive duration")):
        with pytest.raises(ForbiddenError, match=message):
            ci.patch(ci.first, annotations={TTL: ttl})
    with pytest.raises(ForbiddenError, match="not a positive duration"):
        cluster.patch("namespaces", ci.first, {"metadata": {"annotations": {TTL: "never"}}})
    ci.patch(ci.first, annotations={TTL: "48h"})
    ci.patch(ci.first, annotations={TTL: None})
    both = {ci.first, ci.second}
    for hours, remaining in ((2.9, both), (3.1, {ci.first}), (47, {ci.first}), (49, set())):
        sync(cluster, hours=hours)
        assert active(cluster) & both == remaining


def test_a_namespace_without_an_end_or_with_a_later_one_stays(cluster, ci):
    ci.add()
    ci.create(ci.first)
    ci.create(ci.second, annotations={TTL: "1h"})
    outdated = Snapshot(cluster)
    cluster.patch("namespaces", ci.second, {"metadata": {"annotations": {TTL: "100d"}}})
    sync(cluster, hours=1000, reader=outdated)
    assert {ci.first, ci.second} <= active(cluster)


def test_removal_ends_the_access_and_adding_again_returns_it(cluster, ci):
    ci.add()
    ci.create(ci.first)
    ci.call("create", api.SERVICEACCOUNTS, {"metadata": {"name": "robot"}}, ci.first)
    account = cluster.get("serviceaccounts", "robot", ci.first)["metadata"]["uid"]
    output = ci.users(f"remove {ci.name}")
    assert f"namespace {ci.first} stays" in output
    assert "these bindings stay" not in output
    with pytest.raises(UnauthorizedError):
        ci.create(ci.second)
    assert cluster.get("serviceaccounts", "robot", ci.first)["metadata"]["uid"] != account
    sync(cluster)
    assert cluster.list("rolebindings", ci.first) == []

    Path(ci.kubeconfig).unlink()
    ci.users(f"add {ci.name} --namespaces other-*")
    sync(cluster)
    assert cluster.list("rolebindings", ci.first) == []
    ci.users(f"remove {ci.name}")
    Path(ci.kubeconfig).unlink()
    assert f"keep their level, quota and end: {ci.first}" in ci.add()
    ci.call("list", api.PODS, ci.first)
    ci.create(ci.second)
    ci.users(f"add {ci.name}-reader -n {ci.second} --role view")
    ci.users(f"remove {ci.name} --delete-namespace")
    assert active(cluster) & {ci.first, ci.second} == {ci.second}


def test_a_user_who_is_being_removed_has_no_pattern(cluster, ci):
    ci.add()
    cluster.patch("secrets", f"windlass-user-{ci.name}", {"stringData": {"digest": ""}}, "kube-system")
    headers = {"Impersonate-User": ci.name}
    body = {"metadata": {"name": ci.first}}
    with pytest.raises(ForbiddenError, match="cannot create"):
        cluster.run(lambda client: client.raw("POST", "/api/v1/namespaces", body=body, headers=headers))


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--namespaces *", "expected a prefix"),
        ("--namespaces pr*", "expected a prefix"),
        ("--namespaces kube-*", "expected a prefix"),
        ("--namespaces pr-* --namespace-ttl 0", "not a positive duration"),
        ("--namespaces pr-* --quota pods", "expected RESOURCE=AMOUNT"),
        ("--namespaces pr-* --quota pods=many", "many"),
        ("--namespaces pr-* --quota pod=1", "spec.hard"),
        ("--quota pods=1", "need --namespaces"),
    ],
)
def test_bad_options_add_no_user(ci, options, message):
    assert message in ci.users(f"add {ci.name} {options}", fails=True)
    assert f"{ci.name} " not in ci.users("list")


def test_a_pattern_is_not_replaced(ci):
    ci.add()
    assert "exists with the pattern" in ci.users(f"add {ci.name} --namespaces other-*", fails=True)


def test_a_pattern_grants_nothing_but_namespaces(cluster, ci):
    ci.add()
    ci.create(ci.first)
    with pytest.raises(ForbiddenError, match="cannot create"):
        ci.call("create", api.CONFIGMAPS, {"metadata": {"name": "settings"}}, "default")
    with pytest.raises(ForbiddenError, match="cannot get"):
        ci.call("get", api.SECRETS, ci.first, "default")
    with pytest.raises(ForbiddenError, match="cannot update"):
        ci.call("update", api.NAMESPACES, {"metadata": {"name": ci.first}}, subresource="finalize")

    def verbs(user, namespace):
        rules = PatternAuthorizer().rules(UserInfo(user), namespace, Snapshot(cluster)).resource
        return {verb for rule in rules for verb in rule["verbs"]}

    assert verbs(ci.name, ci.first) == {"create", "get", "patch", "update", "delete"}
    assert verbs(ci.name, ci.second) == {"create", "patch"}
    assert verbs(ci.name, "default") == {"create"}
    assert verbs("ann", ci.second) == set()


def test_a_rejected_apply_of_a_new_namespace_keeps_its_reason(ci):
    ci.add()
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": ci.first}}
    namespace["metadata"]["labels"] = {ENFORCE: "privileged"}
    with pytest.raises(ForbiddenError, match="must be restricted or baseline"):
        ci.call("apply", api.NAMESPACES, namespace, field_manager="test")


def test_an_administrators_later_end_does_not_block_the_user(cluster, ci):
    ci.add("--namespace-ttl 1d")
    ci.create(ci.first)
    cluster.patch("namespaces", ci.first, {"metadata": {"annotations": {TTL: "30d"}}})
    assert ci.patch(ci.first, annotations={"kubernetes.io/description": "a"})["metadata"]["annotations"][TTL] == "30d"


def test_a_missing_guard_neither_blocks_deletions_nor_resets_the_usage(cluster, ci):
    ci.add()
    ci.create(ci.first)
    for name in ("first", "second"):
        ci.call("create", api.PODS, pod(name), ci.first)
    cluster.delete("limitranges", QUOTA, ci.first)
    ci.call("delete", api.PODS, "first", ci.first)
    sync(cluster)
    assert cluster.get("resourcequotas", QUOTA, ci.first)["status"]["used"]["pods"] == "2"
