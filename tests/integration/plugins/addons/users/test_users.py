"""`windlass users` against an API server, with the kubeconfigs that it writes."""

import asyncio
import re
import stat
import subprocess
import sys
from base64 import b64encode
from contextlib import suppress
from itertools import count
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml

from tests.support.command_line import run_windlass
from windlass import ApiError, Credentials, ForbiddenError, Resource, UnauthorizedError, UnavailableError
from windlass.apis.resources import CONFIGMAPS, NODES, PODS, SECRETS, SERVICEACCOUNTS
from windlass.client import Client, load_kubeconfig
from windlass_kinds.objects.access import HAS_USERS, isolation_of
from windlass_users import access
from windlass_users.namespaces import ENFORCE, MEMBER, PRIORITIES
from windlass_users.tokens import Tokens, digest_of

pytestmark = pytest.mark.windlass(nodes=0, scheduler=False, controllers=["namespace", "clusterrole-aggregation"])
RBAC = "rbac.authorization.k8s.io/v1"
REVIEWS = Resource("authentication.k8s.io", "v1", "selfsubjectreviews", namespaced=False)
NUMBERS = count()


@pytest.fixture
def cluster(windlass_module_cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return windlass_module_cluster


@pytest.fixture
def name():
    return f"ann{next(NUMBERS)}"


@pytest.fixture
def run(cluster):
    def run(line, *, fails=False, kubeconfig=cluster.kubeconfig):
        result = run_windlass(["users", *line.split(), "--kubeconfig", str(kubeconfig)])
        text = result.output
        assert bool(result.exit_code) == fails, text
        assert not re.search("[0-9a-f]{64}", text)
        return text

    return run


def call(name, work):
    async def with_client():
        async with Client(load_kubeconfig(f"{name}.kubeconfig")) as client:
            return await work(client)

    return asyncio.run(with_client())


def whoami(name):
    try:
        return call(name, lambda client: client.create(REVIEWS, {}))["status"]["userInfo"]["username"]
    except UnauthorizedError:
        return None


def read(name):
    return yaml.safe_load(Path(f"{name}.kubeconfig").read_text())


@pytest.mark.parametrize("command", ["up -d", "ps"])
def test_compose_names_the_users_namespace_when_the_projects_is_forbidden(run, name, command):
    run(f"add {name}")
    Path("compose.yaml").write_text("{name: shop, services: {web: {image: nginx}}}")
    for option, has_hint in (("", True), ("-n shop", False)):
        result = run_windlass(f"compose --kubeconfig {name}.kubeconfig {option} {command}".split())
        assert result.exit_code == 1
        assert "is forbidden" in result.output
        assert (f"`windlass compose -n {name} ...`" in result.output) == has_hint, result.output


def write_with_token(name, source, token):
    config = read(source)
    config["users"][0]["user"]["token"] = token
    Path(f"{name}.kubeconfig").write_text(yaml.safe_dump(config))


def names(cluster, plural, namespace=""):
    return {one["metadata"]["name"] for one in cluster.list(plural, namespace)}


def add_queue(cluster, name, *namespaces):
    spec = {"namespaces": list(namespaces)}
    cluster.apply({"apiVersion": access.QUEUES.api_version, "kind": "Queue", "metadata": {"name": name}, "spec": spec})


def granted(cluster, name):
    return cluster.get("queues", name)["spec"]["namespaces"]


def add_namespace(cluster, name):
    cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})


def bind(cluster, name, user, role, namespace="", *, subject_kind="User"):
    kind, metadata = "RoleBinding" if namespace else "ClusterRoleBinding", {"name": name, "namespace": namespace}
    spec = {"roleRef": {"kind": "ClusterRole", "name": role}, "subjects": [{"kind": subject_kind, "name": user}]}
    cluster.apply({"apiVersion": RBAC, "kind": kind, "metadata": metadata, **spec})


def test_a_user_is_added_listed_and_removed(cluster, run, name):
    assert "only this machine reaches" in run(f"add {name}")
    assert stat.S_IMODE(Path(f"{name}.kubeconfig").stat().st_mode) == 0o600
    assert whoami(name) == name
    call(name, lambda client: client.create(CONFIGMAPS, {"metadata": {"name": "data"}}, name))
    for resource, namespace in ((NODES, ""), (PODS, "default"), (SECRETS, "kube-system")):
        with pytest.raises(ForbiddenError):
            call(name, lambda client: client.list(resource, namespace))  # noqa: B023
    assert cluster.get("namespaces", name)["metadata"]["labels"][ENFORCE] == "restricted"
    assert cluster.get("namespaces", name)["metadata"]["labels"][MEMBER] == "true"
    assert re.search(rf"^{name} +{name} +edit +<none> +\d+-\S+Z$", run("list"), re.MULTILINE)

    assert f"namespace {name} stays" in run(f"remove {name}")
    assert whoami(name) is None
    assert (names(cluster, "configmaps", name), names(cluster, "rolebindings", name)) == ({"data"}, set())
    assert "there is no user" in run(f"remove {name}", fails=True)


def test_adding_a_name_again_does_not_revive_its_kubeconfig(run, name):
    run(f"add {name}")
    run(f"remove {name}")
    assert "is not the current kubeconfig" in run(f"add {name}", fails=True)
    run(f"add {name} -o new.kubeconfig")
    assert (whoami(name), whoami("new")) == (None, name)


def test_repeating_repairs_the_binding_and_only_renew_replaces_the_token(cluster, run, name):
    run(f"add {name} --role view")
    first = read(name)
    cluster.delete("rolebindings", f"windlass-user-{name}", name)
    assert "is unchanged" in run(f"add {name}")
    assert cluster.get("rolebindings", f"windlass-user-{name}", name)["roleRef"]["name"] == "view"
    assert "another namespace, role or Queue" in run(f"add {name} --role admin", fails=True)
    assert "--renew issues" in run(f"add {name} -o lost.kubeconfig", fails=True)
    assert (read(name), whoami(name)) == (first, name)

    write_with_token("old", name, first["users"][0]["user"]["token"])
    run(f"add {name} --renew")
    assert (whoami("old"), whoami(name)) == (None, name)


def test_an_expired_token_is_rejected_and_renewed(cluster, run, name):
    run(f"add {name}")
    past = {"stringData": {"expires": "2001-01-01T00:00:00Z"}}
    cluster.patch("secrets", f"windlass-user-{name}", past, "kube-system")
    assert whoami(name) is None
    assert "2001-01-01T00:00:00Z (expired)" in run("list")
    run(f"add {name} --renew")
    assert whoami(name) == name


@pytest.mark.parametrize("impersonates", [False, True])
async def test_removal_ends_only_that_users_open_watch(cluster, run, name, impersonates):
    for user in (name, f"{name}-peer"):
        await asyncio.to_thread(run, f"add {user} -n {name}")
    bind(cluster, "robot", "robot", "view", name, subject_kind="ServiceAccount")
    cluster.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "first", "namespace": name}})
    if impersonates:
        config = read(name)
        config["users"][0]["user"]["as"] = f"system:serviceaccount:{name}:robot"
        await asyncio.to_thread(Path(f"{name}.kubeconfig").write_text, yaml.safe_dump(config))
    removed, peer = (Client(load_kubeconfig(f"{user}.kubeconfig")) for user in (name, f"{name}-peer"))
    ended, kept = (client.watch(CONFIGMAPS, name, allow_bookmarks=False) for client in (removed, peer))
    assert [(await anext(watch)).type for watch in (ended, kept)] == ["ADDED", "ADDED"]

    await asyncio.to_thread(run, f"remove {name}")
    with suppress(ApiError):  # the connection is closed
        assert await asyncio.wait_for(anext(ended, None), 60) is None
    cluster.delete("configmaps", "first", name)
    assert (await anext(kept)).type == "DELETED"
    await kept.aclose()
    await asyncio.gather(removed.close(), peer.close())


@pytest.mark.parametrize("is_shared", [False, True])
def test_service_account_tokens_are_revoked_unless_the_namespace_is_shared(cluster, run, name, is_shared):
    run(f"add {name}")
    account = {"metadata": {"name": "robot", "finalizers": ["example.org/keep"]}, "imagePullSecrets": [{"name": "a"}]}
    call(name, lambda client: client.create(SERVICEACCOUNTS, account, name))
    request = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {}}
    issued = call(name, lambda client: client.create(SERVICEACCOUNTS, request, name, name="robot", subresource="token"))
    write_with_token("robot", name, issued["status"]["token"])
    assert whoami("robot")
    bind(cluster, "robot", "robot", "view", name, subject_kind="ServiceAccount")
    if is_shared:
        bind(cluster, "bob", "bob", "view", name)
    assert ("stay valid, because it is also used by bob" in run(f"remove {name}")) == is_shared
    assert bool(whoami("robot")) == is_shared
    assert cluster.get("serviceaccounts", "robot", name)["imagePullSecrets"] == [{"name": "a"}]


def test_only_a_namespace_that_add_created_and_nobody_uses_is_deleted(cluster, run, name):
    add_namespace(cluster, name)
    assert "pass --namespace" in run(f"add {name}", fails=True)
    run(f"add {name} -n {name} --pod-security baseline")
    assert "not from `windlass users add`" in run(f"remove {name} --delete-namespace", fails=True)
    assert whoami(name) == name

    team = f"{name}-team"
    run(f"add {name}-a -n {team} --pod-security baseline")
    assert "Pod Security" not in run(f"add {name}-b -n {team}")
    assert f"also used by {name}-b" in run(f"remove {name}-a --delete-namespace", fails=True)
    run(f"remove {name}-a")
    assert whoami(f"{name}-b")
    run(f"remove {name}-b --delete-namespace")
    cluster.wait_for("namespaces", team, lambda namespace: not namespace)


def test_a_queue_grant_is_taken_back_with_the_last_user_of_the_namespace(cluster, run, name):
    add_queue(cluster, name, "default")
    add_queue(cluster, f"{name}-own", "default", name)
    run(f"add {name} --queue {name}")
    assert read(name)["contexts"][0]["context"]["extensions"] == [
        {"name": "windlass.dev/run", "extension": {"queue": name}}
    ]
    run(f"add {name}-b -n {name} --queue {name}-own")
    run(f"remove {name}")
    assert granted(cluster, name) == ["default", name]
    run(f"remove {name}-b")
    assert (granted(cluster, name), granted(cluster, f"{name}-own")) == (["default"], ["default", name])


def test_a_queue_keeps_its_last_namespace_and_a_wildcard_needs_no_grant(cluster, run, name):
    add_queue(cluster, name, "*")
    run(f"add {name}-a --queue {name}")
    assert granted(cluster, name) == ["*"]
    add_queue(cluster, name, "default")
    run(f"add {name} --queue {name}")
    cluster.patch("queues", name, {"spec": {"namespaces": [name]}})
    assert "keeps the namespace" in run(f"remove {name}")


def test_existing_roles_are_not_inherited_silently_nor_deleted(cluster, run, name):
    bind(cluster, name, name, "view")
    assert f"already has roles, from (cluster)/{name}" in run(f"add {name}", fails=True)
    run(f"add {name} --keep-roles")
    assert f"with the name {name}: (cluster)/{name}" in run(f"remove {name}")
    assert name in names(cluster, "clusterrolebindings")


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("admin", "not admin"),
        ("system:node:a", "lowercase letters"),
        ("NAME --role absent", '"absent" not found'),
        ("NAME --queue absent", '"absent" not found'),
        ("NAME --priority absent --isolate", "there is no PriorityClass absent"),
        ("NAME -n default --queue NAME", "has no Pod Security level"),
        ("NAME -n default --no-isolate", "has no Pod Security level"),
        ("NAME -n kube-system", "can control the cluster"),
        ("NAME -n Not_Valid --queue NAME", "Not_Valid"),
        ("NAME -o absent/file", "cannot write absent/file"),
        ("NAME -o .", "is not the current kubeconfig"),
        ("NAME --server 192.0.2.10", "expected a URL"),
        ("NAME --ttl 999999999d", "at most 3650d"),
        ("NAME --renew", "there is no user"),
        ("NAME -n default --queue NAME-other --pod-security baseline", "already exists"),
    ],
)
def test_a_failure_leaves_nothing(cluster, run, name, arguments, message):
    for queue in (name, f"{name}-other"):
        add_queue(cluster, queue, "kube-public")
    bind(cluster, f"windlass-user-{name}", "bob", "edit", "default")
    before = [names(cluster, plural) for plural in ("secrets", "rolebindings")]
    assert message in run(f"add {arguments.replace('NAME', name)}", fails=True)
    assert [names(cluster, plural) for plural in ("secrets", "rolebindings")] == before
    assert granted(cluster, name) == granted(cluster, f"{name}-other") == ["kube-public"]
    assert name not in names(cluster, "namespaces")
    assert list(cluster.get("namespaces", "default")["metadata"]["labels"]) == ["kubernetes.io/metadata.name"]
    assert not list(Path().iterdir())


def test_a_role_that_the_caller_cannot_grant_leaves_no_namespace(cluster, run, name):
    verbs = ["get", "list", "create", "patch", "delete", "impersonate"]
    rule = {"apiGroups": ["", "rbac.authorization.k8s.io"], "resources": ["*"], "verbs": verbs}
    cluster.apply({"apiVersion": RBAC, "kind": "ClusterRole", "metadata": {"name": name}, "rules": [rule]})
    run(f"add {name}")
    bind(cluster, name, name, name)
    assert "not currently held" in run(f"add {name}-x", fails=True, kubeconfig=f"{name}.kubeconfig")
    cluster.wait_for("namespaces", f"{name}-x", lambda namespace: not namespace)
    assert f"{name}-x" not in run("list")


def test_a_user_without_a_token_is_listed_and_completed(cluster, run, name):
    """A killed `add` leaves this Secret."""
    metadata, data = {"name": f"windlass-user-{name}", "namespace": "kube-system"}, {"namespace": name, "role": "view"}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "type": "windlass.dev/user"}
    cluster.apply({**secret, "stringData": data})
    assert re.search(rf"{name} +view +<none> +<incomplete>", run("list"))
    run(f"add {name}")
    assert call(name, lambda client: client.list(PODS, name))["items"] == []


def test_writing_secrets_is_not_enough_to_issue_a_token(cluster, run, name):
    run(f"add {name}")
    bind(cluster, name, name, "edit")
    token = f"windlass_{name}-x_{'0' * 64}"
    write_with_token("forged", name, token)
    data = {"digest": digest_of(token), "expires": "9999"}
    secret = {"metadata": {"name": f"windlass-user-{name}-x"}, "stringData": data}
    with pytest.raises(ForbiddenError, match="impersonate"):
        call(name, lambda client: client.create(SECRETS, {**secret, "type": "windlass.dev/user"}, "kube-system"))
    with pytest.raises(ForbiddenError, match="impersonate"):
        call(name, lambda client: client.patch(SECRETS, f"windlass-user-{name}", {"stringData": data}, "kube-system"))
    call(name, lambda client: client.create(SECRETS, secret, "kube-system"))
    assert whoami("forged") is None


def test_the_kubeconfig_lists_the_reachable_control_planes(cluster, run, name, monkeypatch):
    find, hosts = access.find, ["10.243.0.1", "192.0.2.11", "2001:db8::1"]

    async def with_endpoints(client, resource, *key):
        subset = {"addresses": [{"ip": host} for host in hosts], "ports": [{"port": 6443}]}
        return {"subsets": [subset]} if resource.plural == "endpoints" else await find(client, resource, *key)

    monkeypatch.setattr(access, "find", with_endpoints)
    assert "warning" not in run(f"add {name}")
    written, servers = read(name)["clusters"][0]["cluster"], ["https://192.0.2.11:6443", "https://[2001:db8::1]:6443"]
    assert (written["server"], written["extensions"][0]["extension"]) == (servers[0], {"servers": servers})
    run(f"add {name} --renew --server https://cluster.example.org")
    authority = b64encode((cluster.kubeconfig.parent / "pki/ca.crt").read_bytes()).decode()
    expected = {"server": "https://cluster.example.org", "certificate-authority-data": authority}
    assert read(name)["clusters"][0]["cluster"] == expected


def test_a_server_that_is_loading_does_not_report_a_revocation():
    tokens = Tokens(SimpleNamespace(reader=SimpleNamespace(get=lambda *_: None)))
    assert tokens.authenticate(Credentials(bearer_token=f"windlass_admin_{'0' * 64}")) is None
    with pytest.raises(UnavailableError):
        tokens.authenticate(Credentials(bearer_token=f"windlass_ann_{'0' * 64}"))


def test_a_plugin_keeps_its_command_named_users(tmp_path, monkeypatch):
    (tmp_path / "directory.py").write_text(
        "import click\nfrom windlass import hookimpl\n@hookimpl\ndef register_commands():\n"
        "    return [click.Command('users', callback=lambda: print('theirs'))]\n"
    )
    monkeypatch.setenv("WINDLASS_PLUGINS_DIR", str(tmp_path))
    done = subprocess.run([sys.executable, "-m", "windlass.cli", "users"], capture_output=True, text=True, check=False)
    assert done.stdout == "theirs\n", done.stderr


def isolation(cluster, namespace):
    return [isolation_of(policy) for policy in cluster.list("networkpolicies", namespace)]


def add_pod(cluster, namespace, **container):
    spec = {"containers": [{"name": "main", "image": "app", **container}]}
    cluster.apply(
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "app", "namespace": namespace}, "spec": spec}
    )
    running = {"status": {"phase": "Running"}}
    cluster.run(lambda client: client.patch(PODS, "app", running, namespace, subresource="status"))


def test_a_namespace_is_isolated_until_that_is_turned_off(cluster, run, name):
    assert "is isolated from the pods of other namespaces" in run(f"add {name} -o sent.kubeconfig")
    assert isolation(cluster, name) == ["all"]
    assert "is not isolated" in run(f"add {name} --no-isolate")
    run(f"add {name}-b -n {name}")
    assert isolation(cluster, name) == []
    for _ in range(2):
        assert "is isolated" in run(f"add {name} --isolate")
    assert isolation(cluster, name) == ["all"]
    assert (whoami("sent"), Path(f"{name}.kubeconfig").exists()) == (name, False)
    cluster.patch("networkpolicies", "windlass-isolation", {"metadata": {"labels": None}}, name)
    assert "has other rules" in run(f"add {name} --isolate", fails=True)


def test_an_existing_namespace_needs_a_level_unless_the_user_only_reads(cluster, run, name):
    add_namespace(cluster, name)
    add_pod(cluster, name, securityContext={"privileged": True})
    run(f"add {name}-reader -n {name} --role view --no-isolate")
    run(f"add {name}-reader")
    assert list(cluster.get("namespaces", name)["metadata"]["labels"]) == ["kubernetes.io/metadata.name"]
    assert "--pod-security" in run(f"add {name} -n {name}", fails=True)
    output = run(f"add {name} -n {name} --isolate")
    assert 'app: privileged (container "main"' in output
    assert "now has the Pod Security level baseline" in output
    assert cluster.get("namespaces", name)["metadata"]["labels"][ENFORCE] == "baseline"
    entry = f"/api/v1/namespaces/{name}/pods/app/exec"
    with pytest.raises(ForbiddenError, match='enter a pod that violates PodSecurity "baseline": privileged'):
        call(name, lambda client: client.raw("POST", entry, params={"command": "id", "stdout": "true"}))
    assert "has the level baseline" in run(f"add {name}-b -n {name} --pod-security privileged", fails=True)


@pytest.mark.windlass(
    nodes=0, scheduler=False, controllers=[], config={"windlass-pod-security": {"enforce": "baseline"}}
)
def test_the_default_level_of_the_cluster_is_enough(windlass_cluster, run, name):
    run(f"add {name} -n default", kubeconfig=windlass_cluster.kubeconfig)
    assert ENFORCE not in windlass_cluster.get("namespaces", "default")["metadata"]["labels"]


def test_the_cluster_wide_roles_of_service_accounts_are_not_given_silently(cluster, run, name):
    add_namespace(cluster, name)
    subjects = [{"kind": "ServiceAccount", "name": "operator", "namespace": name}]
    spec = {"roleRef": {"kind": "ClusterRole", "name": "admin"}, "subjects": subjects}
    cluster.apply({"apiVersion": RBAC, "kind": "ClusterRoleBinding", "metadata": {"name": name}, **spec})
    line = f"add {name} -n {name} --pod-security baseline"
    assert f"ServiceAccounts in namespace {name}, from {name};" in run(line, fails=True)
    run(f"{line} --keep-roles")


def test_an_existing_namespace_keeps_its_clients_and_those_that_lose_access_are_named(cluster, run, name):
    shop, frontend = f"{name}-shop", f"{name}-frontend"
    run(f"add {name}-b --pod-security baseline")
    for namespace in (shop, frontend):
        add_namespace(cluster, namespace)
    for namespace in (shop, frontend, f"{name}-b"):
        add_pod(cluster, namespace)
    output = run(f"add {name} -n {shop} --pod-security baseline")
    assert re.search(f"pods of namespace .*{name}-b may no longer connect to those of namespace {shop};", output)
    assert frontend not in output
    assert isolation(cluster, shop) == ["users"]
    output = run(f"add {name}-c -n {frontend} --pod-security baseline --no-isolate")
    assert re.search(f"pods of namespace {frontend} may no longer connect to those of namespace .*{shop}", output)
    assert HAS_USERS in cluster.get("namespaces", frontend)["metadata"]["labels"]
    assert frontend in run(f"add {name} --isolate")
    assert isolation(cluster, shop) == ["all"]


def test_a_failure_keeps_the_labels_that_a_namespace_had(cluster, run, name):
    run(f"add {name} --pod-security baseline")
    before = cluster.get("namespaces", name)["metadata"]["labels"]
    bind(cluster, f"windlass-user-{name}-b", "bob", "edit", name)
    run(f"add {name}-b -n {name} --pod-security baseline", fails=True)
    assert cluster.get("namespaces", name)["metadata"]["labels"] == before


def test_no_loss_of_access_is_named_where_there_was_none(cluster, run, name):
    busy, empty = f"{name}-busy", f"{name}-empty"
    run(f"add {name}")
    for namespace in (busy, empty):
        add_namespace(cluster, namespace)
    add_pod(cluster, busy)
    assert "may no longer connect" not in run(f"add {empty} -n {empty} --isolate")
    output = run(f"add {busy} -n {busy} --pod-security baseline --no-isolate")
    assert empty not in output


def test_priorities_are_replaced_kept_and_removed_with_the_user(cluster, run, name):
    for priority in ("high", "top"):
        header = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": priority}}
        cluster.apply({**header, "value": 1})
    for line, expected in (
        ("add", ""),
        ("add --priority top --priority high", "high top"),
        ("add --renew", "high top"),
        ("add --priority=", ""),
        ("add --priority top", "top"),
        ("remove", ""),
    ):
        run(f"{line} {name}")
        assert cluster.get("namespaces", name)["metadata"]["annotations"][PRIORITIES] == expected


def test_a_node_that_cannot_isolate_is_named(cluster, run, name):
    for node, reason in (("open", "HostFirewall,NftablesUnavailable"), ("closed", "HostFirewall")):
        status = {"conditions": [{"type": "NetworkDegraded", "status": "True", "reason": reason}]}
        cluster.run(lambda client: client.create(NODES, {"metadata": {"name": node}, "status": status}))  # noqa: B023
    assert re.findall(r"node (\w+) cannot isolate", run(f"add {name} --isolate")) == ["open"]
    cluster.run(lambda client: client.delete_collection(NODES))
