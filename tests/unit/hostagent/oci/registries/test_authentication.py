"""Who gets a pull's credentials, and where they come from."""

import base64
import json

import pytest
from aiohttp import web

from tests.support.registries import BASIC, PASSWORD, USER, error
from windlass.plugin.interfaces.runtime import RegistryAuth
from windlass_oci.registries.challenges import parse_challenges
from windlass_oci.registries.credentials import node_credentials
from windlass_oci.registries.errors import RegistryError

LOGIN = RegistryAuth(USER, PASSWORD)


def authorizations(server):
    return {request.headers.get("Authorization") for request in server.requests}


def require_token(registry, service, *, token="t1", parameters=',service="fake",scope="repository:team/app:pull"'):
    challenge = f'Bearer realm="{service.url}/token"{parameters}'
    service.intercept = lambda _: web.json_response({"token": token})
    registry.intercept = lambda request: (
        None if request.headers.get("Authorization") == f"Bearer {token}" else error(401, WWW_Authenticate=challenge)
    )


def require_password(request):
    if request.headers.get("Authorization") != BASIC:
        return error(401, "authentication required", WWW_Authenticate='Basic realm="r"')
    return None


@pytest.mark.parametrize(
    ("headers", "expected"),
    [
        (['Bearer realm="https://a/t",scope="repository:x:pull,push"'], {"bearer": {"realm": "https://a/t", "scope": "repository:x:pull,push"}}),
        (['Basic realm="a \\"b\\"", BEARER Realm=https://a/t , service = ""'], {"basic": {"realm": 'a "b"'}, "bearer": {"realm": "https://a/t", "service": ""}}),
        (["Negotiate", "Basic"], {"negotiate": {}, "basic": {}}),
        (['realm="x"'], {}),
    ],
)  # fmt: skip
def test_challenges(headers, expected):
    assert parse_challenges(headers) == expected


async def test_a_password_is_sent_only_after_a_challenge(registry, fetch, image):
    assert await fetch(registry, LOGIN) == image.layers
    assert authorizations(registry) == {None}
    registry.intercept = require_password
    assert await fetch(registry, LOGIN) == image.layers


@pytest.mark.parametrize(
    ("auth", "advice", "requests"),
    [(None, "without credentials", 1), (RegistryAuth(USER, "wröng\n", "", "r"), "with the credentials for r", 2)],
)
async def test_a_rejected_login_is_not_repeated(registry, fetch, auth, advice, requests):
    registry.intercept = require_password
    with pytest.raises(RegistryError) as raised:
        await fetch(registry, auth)
    assert str(raised.value) == f"{registry.host} responded 401 Unauthorized: authentication required ({advice})"
    assert len(registry.requests) == requests


@pytest.mark.parametrize(("auth", "sent"), [(None, None), (LOGIN, BASIC)])
async def test_one_token_serves_a_pull(registry, start_registry, fetch, image, auth, sent):
    require_token(registry, service := await start_registry())
    assert await fetch(registry, auth) == image.layers
    (request,) = service.requests
    assert dict(request.query) == {"service": "fake", "scope": "repository:team/app:pull"}
    assert request.headers.get("Authorization") == sent
    assert authorizations(registry) == {None, "Bearer t1"}


async def test_a_challenge_needs_no_scope(registry, start_registry, fetch):
    require_token(registry, service := await start_registry(), parameters="")
    await fetch(registry)
    assert dict(service.requests[0].query) == {"scope": "repository:team/app:pull"}


async def test_an_identity_token_is_exchanged_with_oauth(registry, start_registry, fetch):
    forms = []

    async def exchange(request):
        forms.append(dict(await request.post()))
        return web.json_response({"Token": None, "Access_Token": "t1"})

    require_token(registry, service := await start_registry())
    service.intercept = exchange
    await fetch(registry, RegistryAuth(identity_token="refresh"))
    grant = {"grant_type": "refresh_token", "refresh_token": "refresh", "client_id": "windlass"}
    assert forms == [{**grant, "service": "fake", "scope": "repository:team/app:pull"}]


async def test_an_expired_token_is_renewed(registry, start_registry, fetch, image):
    require_token(registry, service := await start_registry())
    first = registry.intercept

    def expire(request):
        if request.path.endswith(registry.layer):
            require_token(registry, service, token="t2")
            return registry.intercept(request)
        return first(request)

    registry.intercept = expire
    assert await fetch(registry) == image.layers
    assert len(service.requests) == 2


@pytest.mark.parametrize(
    ("response", "message"),
    [
        ({"data": {"details": "incorrect username or password"}, "status": 401}, "incorrect username or password"),
        ({"data": {"token": "a\r\nX-Other: b"}}, "returned no valid token"),
        ({"data": []}, "returned no valid token"),
    ],
)
async def test_a_failing_token_service_is_named(registry, start_registry, fetch, response, message):
    require_token(registry, service := await start_registry())
    service.intercept = lambda _: web.json_response(**response)
    with pytest.raises(RegistryError, match=f"{service.host} .*{message}"):
        await fetch(registry, LOGIN)


async def test_a_redirect_keeps_its_signature_and_loses_the_credentials(start_registry, fetch, image):
    registry, storage = await start_registry(tls=True), await start_registry()
    signed = "?Credential=a%2Fb%7E&Signature=c%3D+d"

    def redirect(request):
        is_blob = "/blobs/" in request.path
        return require_password(request) or (
            error(307, Location=storage.url + request.path + signed) if is_blob else None
        )

    registry.intercept = redirect
    assert await fetch(registry, LOGIN) == image.layers
    assert authorizations(storage) == {None}
    assert all(request.raw_path.endswith(signed) for request in storage.requests)

    storage.intercept = lambda _: web.Response(status=403, text=f"<Error>{signed}</Error>")
    with pytest.raises(RegistryError) as raised:
        await fetch(registry, LOGIN)
    assert str(raised.value) == f"{storage.host} responded 403 Forbidden (without credentials)"


async def test_a_redirect_within_the_registry_keeps_the_credentials(registry, fetch, image):
    def move(request):
        is_moved = request.path.startswith("/moved")
        return require_password(request) if is_moved else error(302, Location=f"/moved{request.path}")

    registry.intercept = move
    assert await fetch(registry, LOGIN) == image.layers


async def test_the_target_of_a_redirect_gets_only_an_anonymous_token(registry, start_registry, fetch, image):
    target, service = await start_registry(), await start_registry()
    registry.intercept = lambda request: error(307, Location=target.url + request.path)
    require_token(target, service)
    assert await fetch(registry, LOGIN) == image.layers
    assert authorizations(service) == authorizations(registry) == {None}

    target.intercept = require_password
    with pytest.raises(RegistryError, match="without credentials"):
        await fetch(registry, LOGIN)


@pytest.mark.parametrize("auth", [LOGIN, RegistryAuth(identity_token="refresh")])
async def test_a_token_service_cannot_forward_the_credentials(registry, start_registry, fetch, auth):
    service, other = await start_registry(), await start_registry()
    require_token(registry, service)
    other.intercept, service.intercept = service.intercept, lambda _: error(307, Location=f"{other.url}/token")
    await fetch(registry, auth)
    assert [(one.method, one.headers.get("Authorization")) for one in other.requests] == [("GET", None)]


async def test_tokens_and_manifests_never_leave_tls(start_registry, fetch):
    registry, plain = await start_registry(tls=True), await start_registry()
    require_token(registry, plain)
    for intercept in (registry.intercept, lambda request: error(307, Location=plain.url + request.path)):
        registry.intercept = intercept
        with pytest.raises(RegistryError, match=f"refers to {plain.url}, which is not encrypted"):
            await fetch(registry, LOGIN)
    assert not plain.requests


@pytest.fixture
def docker_config(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("DOCKER_CONFIG", raising=False)
    (tmp_path / ".docker").mkdir()
    return lambda config: (tmp_path / ".docker/config.json").write_text(json.dumps(config))


def test_docker_login_is_read(docker_config, tmp_path):
    assert node_credentials("r.example") is None
    (tmp_path / ".dockercfg").write_text(json.dumps({"r.example": {"username": "old", "password": "x"}}))
    assert node_credentials("r.example").username == "old"
    hub = {"auth": base64.b64encode(b"ann:a:b").decode()}
    docker_config({"auths": {"https://index.docker.io/v1/": hub, "r.example:5000": {"identitytoken": "t"}}})
    assert node_credentials("registry-1.docker.io") == RegistryAuth("ann", "a:b", "", "docker.io")
    assert node_credentials("r.example:5000").identity_token == "t"
    assert node_credentials("r.example") is None


def test_dockers_keys_match_in_any_case_and_the_exact_server_wins(docker_config):
    logins = {"https://r.example": {"username": "old"}, "r.example": {"Auth": "YW5uOnB3MTI"}}
    docker_config({"Auths": logins | {"q.example": {"IdentityToken": "t"}}})
    assert node_credentials("r.example") == RegistryAuth("ann", "pw12", "", "r.example")
    assert node_credentials("q.example").identity_token == "t"


def test_credential_helpers_are_called(docker_config, tmp_path, monkeypatch):
    scripts = {
        "echo": """read server; printf '{"Username": "%s", "Secret": "s"}' "$server\"""",
        "token": """echo '{"username": "<token>", "secret": "t"}'""",
        "empty": "echo credentials not found in native keychain; exit 1",
    }
    for name, script in scripts.items():
        (tmp_path / f"docker-credential-{name}").write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / f"docker-credential-{name}").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    helpers = {"a.example": "token", "b.example": "empty", "c.example": "missing"}
    docker_config({"credsstore": "echo", "CredHelpers": helpers, "auths": {"b.example": {"username": "file"}}})
    assert node_credentials("docker.io").username == "https://index.docker.io/v1/"
    assert node_credentials("a.example") == RegistryAuth(identity_token="t", server_address="a.example")
    assert node_credentials("b.example").username == "file"
    assert node_credentials("c.example") is None


@pytest.mark.parametrize(
    "config", [[1], {"auths": [1]}, {"auths": {"r.example": {"auth": "a"}}}, {"credsStore": "../x"}]
)
def test_a_broken_docker_configuration_means_no_login(docker_config, config):
    docker_config(config)
    assert node_credentials("r.example") is None
