"""Image pull secrets: formats, registries, order, and secrets that are none."""

import asyncio
import base64
import json
from types import SimpleNamespace

import pytest

from windlass.errors import RuntimeDriverError
from windlass.plugin.interfaces.runtime import RegistryAuth
from windlass.testing.clock import FakeClock
from windlass_hostagent.pods.config.pull_secrets import credentials, registry_of
from windlass_hostagent.pods.steps.images import ImagePuller, pull_credentials


def b64(text):
    return base64.b64encode(text.encode()).decode()


def secret(auths, key=".dockerconfigjson"):
    value = {"auths": auths} if key == ".dockerconfigjson" else auths
    return document(json.dumps(value), key)


def document(text, key=".dockerconfigjson"):
    return {"metadata": {"name": "login"}, "data": {key: b64(text)}}


def users(image, *secrets):
    return [a.username for a in credentials(image, secrets).logins]


@pytest.mark.parametrize(
    ("image", "expected"),
    [
        ("busybox", ("docker.io", "busybox")),
        ("library/busybox:1", ("docker.io", "library/busybox:1")),
        ("registry.example/team/app:1", ("registry.example", "team/app:1")),
        ("localhost/app", ("localhost", "app")),
        ("reg:5000/app@sha256:00", ("reg:5000", "app@sha256:00")),
    ],
)
def test_registry_of(image, expected):
    assert registry_of(image) == expected


def test_both_formats_and_both_ways_to_write_a_user():
    new = secret({"registry.example": {"auth": b64("ann:pw:with:colons")}})
    old = secret({"https://registry.example/v1/": {"username": "bob", "password": "x"}}, key=".dockercfg")
    found = credentials("registry.example/app", [new, old]).logins
    assert [(a.username, a.password) for a in found] == [("ann", "pw:with:colons"), ("bob", "x")]


def test_the_longest_path_comes_first_and_others_do_not_fit():
    auths = {
        "r.example": {"auth": b64("all:x")},
        "r.example/team": {"auth": b64("team:x")},
        "q.example": {"auth": b64("q:x")},
    }
    assert users("r.example/team/app", secret(auths)) == ["team", "all"]
    assert users("r.example/other/app", secret(auths)) == ["all"]


def test_wildcards_and_the_default_registry():
    assert users("eu.r.example/app", secret({"*.r.example": {"auth": b64("w:x")}})) == ["w"]
    assert users("a.b.r.example/app", secret({"*.r.example": {"auth": b64("w:x")}})) == []
    assert users("busybox", secret({"https://index.docker.io/v1/": {"auth": b64("hub:x")}})) == ["hub"]


@pytest.mark.parametrize(
    ("server", "image", "matches"),
    [
        ("docker.io", "index.docker.io/team/app", True),
        ("r.example/team/app", "r.example/team/app:1", True),
        ("r.example/team", "r.example/team-a/app", True),
        ("r.example/team/", "r.example/team-a/app", False),
        ("https://r.example/v2/team", "r.example/team/app", True),
        ("https://r.example/v2/team", "r.example/other/app", False),
        ("http://r.example/v1", "r.example/app", True),
        ("https://ann@r.example", "r.example/app", True),
        ("docker.io/library", "busybox:1", True),
        ("https://index.docker.io/v1/", "r.example/app", False),
        ("[fd00::1]:5000", "[fd00::1]:5000/app", True),
        ("eu-*.r.example", "eu-west.r.example/app", True),
        ("*.example:5000", "r.example:5000/app", True),
        ("r.*", "r.example:5000/app", False),
        ("r.example:*", "r.example:5000/app", False),
    ],
)
def test_servers_match_as_in_the_kubelet(server, image, matches):
    assert users(image, secret({server: {"auth": b64("ann:x")}})) == ["ann"] * matches


@pytest.mark.parametrize(
    "text",
    [
        '{"auths": {"r.example": {"auth": "YW5uOnB3MTI"}}}',
        '{"auths": {"r.example": {"auth": "YW5uOn\\r\\nB3MTI=\\n"}}}',
        '{"auths": {"r.example": {"username": "ann", "auth": "YW5uOnB3MTI="}}}',
        '{"auths": {"r.example": {"username": "old", "password": "old", "auth": "YW5uOnB3MTI="}}}',
        '{"auths": {"r.example": {"username": "ann", "password": "pw12", "auth": "", "email": null}}}',
        '{"Auths": {"r.example": {"Username": "ann", "PASSWORD": "pw12"}}}',
        '{"auths": {"r.example": {"Auth": "YW5uOnB3MTI="}}, "auths": {"q.example": {}}}',
    ],
)
def test_the_forms_that_a_kubelet_accepts(text):
    found = credentials("r.example/app", [document(text)])
    assert found.logins == [RegistryAuth("ann", "pw12", "", "r.example")]
    assert not found.problems


def test_the_type_selects_the_key():
    both = secret({"r.example": {"username": "new"}})
    both["data"] |= secret({"r.example": {"username": "old"}}, key=".dockercfg")["data"]
    assert users("r.example/app", both | {"type": "kubernetes.io/dockercfg"}) == ["old"]
    assert users("r.example/app", both | {"type": "kubernetes.io/dockerconfigjson"}) == ["new"]


def test_a_password_is_tried_before_an_identity_token():
    entry = {"auth": b64("ann:pw"), "identitytoken": "t"}
    found = credentials("r.example/app", [secret({"r.example": entry})])
    assert [login.identity_token for login in found.logins] == ["", "t"]


@pytest.mark.parametrize(
    ("broken", "problem"),
    [
        (document("{}", "config.json"), "it has no key .dockerconfigjson"),
        (document("hunter2"), ".dockerconfigjson is invalid: Expecting value"),
        (document("[]"), "the document must be an object"),
        (document('{"r.example": {"username": "hunter2"}}'), "lists no registry under `auths`"),
        (secret({"r.example": "hunter2"}), "must be an object, but is a string"),
        (secret({"r.example": {"auth": "ann:hunter2"}}), "r.example is invalid: `auth` must be USERNAME:PASSWORD"),
        (secret({"r.example": {"auth": b64("hunter2")}}), "`auth` must be USERNAME:PASSWORD"),
        (secret({"r.example": {}}), "cannot use a credential helper"),
    ],
)
async def test_an_unusable_secret_causes_an_event_and_the_others_still_apply(broken, problem):
    secrets = {"login": broken, "good": secret({"r.example": {"username": "ann"}, "q.example": {"auth": "?"}})}

    async def fetch(_kind, _namespace, name):
        return secrets[name] | {"metadata": {"name": name}}

    events = []
    context = SimpleNamespace(fetch=fetch, event=lambda _pod, *event: events.append(event))
    pod = {"metadata": {"namespace": "default"}, "spec": {"imagePullSecrets": [{"name": name} for name in secrets]}}
    assert [login.username for login in await pull_credentials(context, pod, "r.example/app")] == ["ann"]
    ((kind, reason, message),) = events
    assert (kind, reason) == ("Warning", "InvalidImagePullSecret")
    assert '"login"' in message
    assert problem in message
    assert "hunter2" not in message


class Registry:
    """A runtime whose registry wants a password."""

    def __init__(self, password):
        self.password = password
        self.tried = []

    async def pull_image(self, image, auth=None):
        self.tried.append(auth.username if auth else "")
        if auth is None or auth.password != self.password:
            raise RuntimeDriverError("unauthorized", reason="ErrImagePull")
        return "sha256:1"


async def pulled(runtime, *pulls):
    puller = ImagePuller(runtime, FakeClock(), SimpleNamespace(pull=runtime.pull_image))
    serving = asyncio.ensure_future(puller.run())
    try:
        return await asyncio.gather(*(puller.pull(*p) for p in pulls), return_exceptions=True)
    finally:
        serving.cancel()


async def test_credentials_are_tried_in_order_until_one_fits():
    runtime = Registry("good")
    auths = [RegistryAuth("ann", "bad"), RegistryAuth("bob", "good"), RegistryAuth("eve", "good")]
    assert await pulled(runtime, ("r.example/app", auths)) == [0.0]
    assert runtime.tried == ["ann", "bob"]


async def test_the_nodes_login_is_tried_last():
    runtime = Registry("good")
    await pulled(runtime, ("r.example/app", [RegistryAuth("ann", "bad")] * 2))
    assert runtime.tried == ["ann", ""]


async def test_a_pod_without_the_secret_does_not_get_the_image_by_anothers_right():
    runtime = Registry("good")
    with_secret, without = await pulled(
        runtime, ("r.example/app", [RegistryAuth("bob", "good")]), ("r.example/app", [])
    )
    assert with_secret == 0.0
    assert isinstance(without, RuntimeDriverError)
    assert without.reason == "ErrImagePull"


async def test_a_drivers_unexpected_exception_fails_only_that_pull():
    class Broken:
        async def pull_image(self, image, auth=None):
            if image == "bad":
                raise ValueError("connection broken")

    bad, good = await pulled(Broken(), ("bad", []), ("good", []))
    assert (bad.reason, str(bad), good) == ("ErrImagePull", "ValueError: connection broken", 0.0)


async def test_the_error_of_a_rate_limit_names_the_fix():
    class LimitedRegistry:
        async def pull_image(self, image, auth=None):
            raise RuntimeDriverError("toomanyrequests: Rate exceeded", reason="ErrImagePull")

    (error,) = await pulled(LimitedRegistry(), ("r.example/app", []))
    assert error.reason == "ErrImagePull"
    assert str(error).startswith("toomanyrequests: Rate exceeded; the registry limits pulls: use a pull secret")
