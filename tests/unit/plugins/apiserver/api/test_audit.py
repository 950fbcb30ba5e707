"""The audit log, through the API server."""

import asyncio
import gzip
import json
from importlib.metadata import entry_points

import pytest

from tests.support import go_client
from tests.support.server_parts import server_entry_points
from windlass import ConfigError
from windlass.apimachinery.protobuf import MEDIA_TYPE
from windlass.config import PluginsConfig
from windlass.plugin.interfaces.authn import Attributes, UserInfo
from windlass.plugin.loading.manager import GROUP, PluginManager
from windlass_audit import middleware
from windlass_audit.log_file import LogFile
from windlass_audit.policy import DEFAULT_POLICY, Level, load_policy

MAPS, SECRETS = "/api/v1/namespaces/default/configmaps", "/api/v1/namespaces/default/secrets"
HEAD = "apiVersion: audit.k8s.io/v1\nkind: Policy\n"
POLICY = f"""{HEAD}omitManagedFields: true
rules:
- {{level: None, nonResourceURLs: ["/version*"]}}
- {{level: Metadata, resources: [{{resources: [pods]}}]}}
- {{level: Metadata, namespaces: [kube-public]}}
- {{level: Metadata, resources: [{{resources: [configmaps], resourceNames: [quiet]}}]}}
- {{level: RequestResponse}}
"""
MAP = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"k": "v"}}
SECRET = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a"}, "data": {"k": "hunter2"}}
YAML, APPLY = "application/yaml", "application/apply-patch+yaml"


@pytest.fixture
def hooks(tmp_path):
    (tmp_path / "policy.yaml").write_text(POLICY)
    section = {"path": str(tmp_path / "logs/audit.log"), "policy": str(tmp_path / "policy.yaml")}
    manager = PluginManager(PluginsConfig(config={"windlass-audit": section}), probes_imports=False)
    manager.load([*server_entry_points(), *entry_points(group=GROUP, name="windlass-audit")])
    return manager


@pytest.fixture
def events(tmp_path):
    return lambda: [json.loads(line) for line in (tmp_path / "logs/audit.log").read_text().splitlines()]


async def test_a_write_is_logged_with_both_bodies(api, events, tmp_path):
    body = {"metadata": {"name": "a"}, "data": {"k": "line\nbreak"}}
    response = await api.call("POST", f"{MAPS}?fieldManager=m", body, headers={"user-agent": "tool/1"})
    await api.get("/version")
    (event,) = events()
    assert event["auditID"] == response.header("audit-id")
    assert (event["stage"], event["level"], event["verb"]) == ("ResponseComplete", "RequestResponse", "create")
    assert (event["requestURI"], event["userAgent"]) == (f"{MAPS}?fieldManager=m", "tool/1")
    assert (event["user"]["username"], event["sourceIPs"]) == ("admin", ["127.0.0.1"])
    assert event["objectRef"] == {"resource": "configmaps", "namespace": "default", "name": "a", "apiVersion": "v1"}
    assert (event["responseStatus"]["code"], event["requestObject"]) == (201, body)
    assert event["responseObject"]["data"] == body["data"]
    assert "managedFields" not in event["responseObject"]["metadata"]
    assert (tmp_path / "logs/audit.log").stat().st_mode & 0o777 == 0o600


async def test_rollout_is_logged_without_its_body(api, events):
    path = "/apis/cluster.windlass.dev/v1/machinerollouts?change=install+demo"
    await api.call("POST", path, {"spec": {"plugins": [{"config": {"password": "hunter2"}}]}})
    (event,) = events()
    assert (event["level"], event["requestURI"]) == ("Metadata", path)
    assert "hunter2" not in json.dumps(event)


async def test_secret_data_is_never_logged(api, events):
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s"}, "stringData": {"k": "hunter2"}}
    await api.ok("POST", SECRETS, secret)
    await api.get(SECRETS)
    await api.call("POST", SECRETS, {**secret, "type": {"hunter2": 1}})
    await api.call("POST", "/apis/windlass.dev/v1/manifests", {**secret, "metadata": {"name": "t"}})
    await api.call("POST", "/apis/authentication.k8s.io/v1/tokenreviews", {"spec": {"token": "hunter2"}})
    await api.call("POST", "/api/v1/namespaces/default/serviceaccounts/default/token", {"spec": {"x": "hunter2"}})
    logged = [event for event in events() if "namespaces" not in event.get("objectRef", {}).values()]
    assert len(logged) >= 6
    assert {event["level"] for event in logged} == {"Metadata"}
    assert "hunter2" not in json.dumps(events())
    assert "aHVudGVyMg" not in json.dumps(events())


@pytest.mark.parametrize(
    ("method", "body", "headers"),
    [
        ("POST", go_client.as_protobuf(MAP), {"content-type": MEDIA_TYPE}),
        ("POST", gzip.compress(json.dumps(MAP).encode(), mtime=0), {"content-encoding": "gzip"}),
        ("POST", json.dumps(MAP).encode() + b" " * 2_000_000, {}),
        ("POST", MAP, {"forwarded": 'for="a:b"'}),
        ("PATCH", b"apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: {k: v}", {"content-type": APPLY}),
    ],
    ids=["protobuf", "gzip", "padded", "malformed header", "YAML"],
)
async def test_a_client_cannot_keep_its_body_out_of_the_log(api, events, method, body, headers):
    await api.ok(method, MAPS if method == "POST" else f"{MAPS}/a?fieldManager=m", body, headers=headers)
    assert [event["requestObject"]["data"] for event in events()] == [MAP["data"]]


async def test_a_secret_is_not_logged_wherever_it_is_sent(api, events):
    copy = {"kubectl.kubernetes.io/last-applied-configuration": json.dumps(SECRET)}
    bodies = [
        SECRET,
        {**SECRET, "kind": "Secrt"},
        {"metadata": {"name": "b", "annotations": copy}, "stringData": {"k": "hunter2"}},
        {"metadata": {"name": "c"}, "items": [{"kind": "SecretList", "items": [{"data": SECRET["data"]}]}]},
        [{"op": "add", "path": "/x", "value": SECRET}],
        json.dumps(SECRET).encode()[:-1],
        b"kind: Secret\ndata: {k: *hunter2}",
        b"a Secret with hunter2",
    ]
    paths = (MAPS, f"{SECRETS}/a/b", SECRETS.replace("secrets", "Secrets"), "/apis/x/v1/secrets", f"/{SECRETS}")
    sent = [
        await api.call("POST", path, body, headers={"content-type": media_type})
        for path in paths
        for body in bodies
        for media_type in ("application/json", YAML, MEDIA_TYPE)
    ]
    assert [event["auditID"] for event in events()] == [response.header("audit-id") for response in sent]
    assert "hunter2" not in json.dumps(events())
    assert {event["requestObject"]["metadata"]["name"] for event in events() if "requestObject" in event} == {"b", "c"}


async def test_a_webhooks_denial_is_logged_with_the_body(api, events, webhook):
    webhook.answers["/x"] = {"allowed": False}
    await webhook.declare(api, "Validating")
    assert (await api.call("POST", MAPS, MAP)).status == 400
    assert (events()[-1]["requestObject"], "denied" in events()[-1]["responseStatus"]["message"]) == (MAP, True)


async def test_a_body_that_the_responder_did_not_read_is_not_requested(api, events):
    assert (await api.call("POST", f"{MAPS}x", MAP)).status == 404
    assert len(api.unread) == 1
    assert "requestObject" not in events()[0]


async def test_a_cancelled_request_is_logged(api, events, webhook):
    called = asyncio.Event()
    webhook.answers["/x"] = lambda _: called.set() or asyncio.Event().wait()
    await webhook.declare(api, "Validating")
    request = asyncio.create_task(api.call("POST", MAPS, MAP, stays=True))
    await called.wait()
    request.cancel()
    await asyncio.wait([request])
    assert [(event["requestURI"], event["responseStatus"]["code"]) for event in events()[2:]] == [(MAPS, 504)]


async def test_an_event_is_written_whatever_fails(api, events, monkeypatch):
    await api.ok("POST", MAPS, MAP, user="a\udc80")
    monkeypatch.setattr(middleware, "logged_body", None)
    await api.ok("PUT", f"{MAPS}/a", MAP)
    created, updated = events()
    assert (created["user"]["username"], created["requestObject"]) == ("a\udc80", MAP)
    assert updated["responseStatus"]["code"] == 200


async def test_rules_match_a_namespace_itself_and_a_name_in_a_selector(api, events):
    await api.get("/api/v1/namespaces/kube-public")
    await api.get(f"{MAPS}?fieldSelector=metadata.name%3Dquiet")
    assert [event["level"] for event in events()] == ["Metadata", "Metadata"]


async def test_rejected_requests_name_their_user(api, events):
    await api.call("POST", MAPS, {"metadata": {"name": "a"}}, user="mallory", groups=())
    await api.call("GET", MAPS, headers={"impersonate-user": "bob"})
    await api.call("GET", MAPS, user="")
    denied, impersonated, anonymous = events()
    assert (denied["user"]["username"], denied["responseStatus"]["reason"]) == ("mallory", "Forbidden")
    assert denied["annotations"] == {"authorization.k8s.io/decision": "forbid"}
    assert "requestObject" not in denied
    assert (impersonated["user"]["username"], impersonated["impersonatedUser"]["username"]) == ("admin", "bob")
    assert (anonymous["user"]["username"], anonymous["responseStatus"]["code"]) == ("system:anonymous", 401)


async def test_a_watch_is_logged_when_it_starts_and_ends(api, events):
    async with api.watch("/api/v1/pods?watch=1"):
        assert [(one["stage"], one["level"]) for one in events()] == [("ResponseStarted", "Metadata")]
    assert [one["stage"] for one in events()] == ["ResponseStarted", "ResponseComplete"]


def test_two_writers_share_rotation_and_lose_no_line(tmp_path):
    writers = [LogFile(tmp_path / "a.log", 8, 2) for _ in range(2)]
    for number in range(7):
        writers[number % 2].append(b"%03d\n" % number)
    assert {path.name: path.read_text() for path in tmp_path.iterdir()} == {
        "a.log": "006\n",
        "a.log.1": "004\n005\n",
        "a.log.2": "002\n003\n",
    }
    (tmp_path / "a.log").unlink()
    writers[0].append(b"new\n")
    assert (tmp_path / "a.log").read_text() == "new\n"
    for writer in writers:
        writer.close()


@pytest.mark.parametrize(
    ("rule", "matches"),
    [
        ("users: [ann]", True),
        ("userGroups: [ops]", False),
        ("verbs: [get]", True),
        ("namespaces: [other]", False),
        ("resources: [{resources: [pods]}]", False),
        ("resources: [{resources: [pods/log]}]", True),
        ("resources: [{resources: ['pods/*'], resourceNames: [web]}]", True),
        ("resources: [{resources: ['*/log'], resourceNames: [db]}]", False),
        ("resources: [{group: apps}]", False),
        ("nonResourceURLs: ['*']", False),
    ],
)
def test_rules_match_as_in_kubernetes(tmp_path, rule, matches):
    (tmp_path / "p").write_text(f"{HEAD}rules: [{{level: Request, {rule}}}]")
    request = Attributes(UserInfo("ann", ("dev",)), "get", "", "v1", "pods", "log", "default", "web", "/api/v1/...")
    assert load_policy(tmp_path / "p").decide(request).level is (Level.REQUEST if matches else Level.NONE)


def test_the_default_policy_leaves_out_heartbeats():
    node = UserInfo("system:node:n", ("system:nodes",))
    lease = Attributes(node, "update", "coordination.k8s.io", "v1", "leases", "", "kube-node-lease", "n")
    assert DEFAULT_POLICY.decide(lease).level is Level.NONE
    assert DEFAULT_POLICY.decide(lease._replace(user=UserInfo("ann"))).level is Level.METADATA


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (f"{HEAD}rules: [{{level: All}}]", r"rules\[0\].level: Must be one of"),
        (f"{HEAD}rules: [{{level: None, user: [a]}}]", r"rules\[0\].user: Unknown field"),
        (f"{HEAD}rules: [", "is not valid YAML"),
        ("", "the document: Invalid input type"),
    ],
)
def test_an_invalid_policy_names_the_field(tmp_path, text, message):
    (tmp_path / "p").write_text(text)
    with pytest.raises(ConfigError, match=message):
        load_policy(tmp_path / "p")
