"""Third-party authenticators, authorizers and kinds in the API server: implicit groups and attributed errors."""

import pytest

from tests.support.api_server import serving
from windlass.client.messages import HttpRequest
from windlass.config import PLUGINS_VARIABLE

PLUGIN = """
from windlass import Decision, DriverRegistration, hookimpl
from windlass.kinds import ApiObject, Column, KindDefinition, Str, Strategy
from windlass.plugin.interfaces.authn import UserInfo

USERS = {
    "plain": UserInfo("ann", ("dev",)),
    "complete": UserInfo("ann", ("system:authenticated", "dev")),
    "anonymous": UserInfo("system:anonymous"),
    "text": "ann",
    "letters": UserInfo("ann", "dev"),
}

class Tokens:
    def authenticate(self, credentials):
        return USERS[credentials.bearer_token] if credentials.bearer_token else None

class Gate:
    def authorize(self, attributes, reader):
        return {"raises": lambda: 1 / 0, "none": lambda: None}.get(attributes.user.name, lambda: Decision(None))()

def check(value, path):
    return {"ok": []}[value]

class Bucket(ApiObject):
    checked = Str("", checks=[check])
    fault = Str("")

class Rules(Strategy):
    columns = (Column("Size", lambda obj, now: obj["size"]),)

    def default(self, obj):
        if obj.get("fault") == "exit":
            raise SystemExit(3)

    def validate(self, obj):
        return {"": [], "none": None}[obj.get("fault", "")]

@hookimpl
def register_authenticators():
    return [DriverRegistration("tokens", lambda config: Tokens())]

@hookimpl
def register_authorizers():
    return [DriverRegistration("gate", lambda config: Gate())]

@hookimpl
def register_kinds():
    return [KindDefinition("example.org", "v1", "Bucket", "buckets", "bucket", False, Bucket, Rules())]
"""
BUCKETS = "/apis/example.org/v1/buckets"
BUCKET = {"apiVersion": "example.org/v1", "kind": "Bucket", "metadata": {"name": "b"}}
TOKEN_REVIEWS = "/apis/authentication.k8s.io/v1/tokenreviews"


@pytest.fixture
def started(tmp_path, monkeypatch):
    (tmp_path / "odd.py").write_text(PLUGIN)
    monkeypatch.setenv(PLUGINS_VARIABLE, str(tmp_path))
    return serving(tmp_path / "data", "memory")


def review(token):
    return {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": {"token": token}}


async def test_the_server_adds_the_implicit_group(started):
    expected = {
        "plain": ["dev", "system:authenticated"],
        "complete": ["system:authenticated", "dev"],
        "anonymous": ["system:unauthenticated"],
    }
    async with started as server:
        for token, groups in expected.items():
            assert (await server.ok("POST", TOKEN_REVIEWS, review(token)))["status"]["user"]["groups"] == groups


async def test_a_failing_authenticator_or_authorizer_is_named_without_its_message(started):
    async with started as server:
        for token, cause in {"secret": "KeyError", "text": "AttributeError", "letters": "TypeError"}.items():
            response = await server.call("POST", TOKEN_REVIEWS, review(token))
            assert f'plugin odd: authenticate raised {cause}"' in response.body.decode()
        for user, cause in {"raises": "ZeroDivisionError", "none": "AttributeError"}.items():
            response = await server.transport.request(HttpRequest("GET", BUCKETS, [], {"Impersonate-User": user}))
            assert response.status == 500
            assert f'plugin odd: authorize raised {cause}"' in response.body.decode()


async def test_a_failing_strategy_check_or_column_is_named(started):
    faults = [
        ({"fault": "other"}, "Rules.validate raised KeyError: 'other'"),
        ({"fault": "none"}, "Rules.validate returned an invalid result of type NoneType"),
        ({"fault": "exit"}, "Rules.default raised SystemExit: 3"),
        ({"checked": "other"}, "check raised KeyError"),
    ]
    async with started as server:
        await server.ok("POST", BUCKETS, BUCKET)
        for fields, message in faults:
            for method, path in (("POST", BUCKETS), ("PUT", f"{BUCKETS}/b")):
                response = await server.call(method, path, BUCKET | fields)
                assert response.status == 500
                assert f"plugin odd: {message}" in response.body.decode()
        table = {"Accept": "application/json;as=Table;v=v1;g=meta.k8s.io"}
        response = await server.transport.request(HttpRequest("GET", f"{BUCKETS}/b", [], table))
        assert b"plugin odd: column Size raised KeyError: 'size'" in response.body
