"""TokenRequest, TokenReview and the issuer's documents over HTTP (C154)."""

import asyncio

import jwt
import pytest

from tests.support import go_client
from tests.support.server_parts import build_app, server_plugins
from windlass import AuthenticatorContext
from windlass.api.config import ApiConfig
from windlass.apimachinery.protobuf import MEDIA_TYPE
from windlass.clock import parse_rfc3339
from windlass.plugin import hookspecs
from windlass.registry.backend import CacheReader
from windlass.store.cache.watchcache import WatchCache
from windlass.testing.kinds import builtin_scheme
from windlass_auth.plugin import register_authenticators, register_authorizers

ACCOUNTS = "/api/v1/namespaces/default/serviceaccounts"
PODS = "/api/v1/namespaces/default/pods"
SECONDS = 30
REVIEWS = "/apis/authentication.k8s.io/v1/tokenreviews"
NODE = {"user": "system:node:n1", "groups": ("system:nodes",)}


@pytest.fixture
async def api(api, store, tmp_path):
    """The API with a directory for keys."""
    scheme = builtin_scheme()
    cache = WatchCache(store, scheme, api.clock)
    identities = AuthenticatorContext(pki_dir=tmp_path, reader=CacheReader(cache, scheme), clock=api.clock)

    def built(registrations):
        return [driver for driver in (item.build(identities) for item in registrations) if driver is not None]

    api.app = build_app(
        scheme=scheme,
        store=store,
        cache=cache,
        authenticators=built(register_authenticators()),
        authorizers=built(register_authorizers()),
        admission=list(server_plugins().build_all(hookspecs.register_admission_plugins, {}).values()),
        clock=api.clock,
        config=ApiConfig(host="api.test", port=6443, pki_dir=str(tmp_path)),
    )
    follower = asyncio.create_task(cache.run())
    await cache.wait_synced()
    api.settled = cache.read_barrier
    await api.ok("POST", ACCOUNTS, {"metadata": {"name": "app"}})
    yield api
    follower.cancel()
    await asyncio.wait((follower,))


async def make_pod(api, name="web", node="n1", account="app"):
    spec = {"containers": [{"name": "main", "image": "i"}], "serviceAccountName": account}
    pod = await api.ok("POST", PODS, {"metadata": {"name": name}, "spec": spec})
    binding = {"metadata": {"name": name}, "target": {"kind": "Node", "name": node}}
    await api.ok("POST", f"{PODS}/{name}/binding", binding)
    await api.settled(SECONDS)
    return pod


def request(pod=None, **spec):
    if pod is not None:
        meta = pod["metadata"]
        spec["boundObjectRef"] = {"apiVersion": "v1", "kind": "Pod", "name": meta["name"], "uid": meta["uid"]}
    return {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": spec}


async def get_token(api, *args, **options):
    return (await api.ok("POST", f"{ACCOUNTS}/app/token", request(*args, **options)))["status"]["token"]


def bearer(token):
    return {"headers": {"authorization": f"Bearer {token}"}, "user": ""}


async def test_a_token_authenticates_until_its_pod_is_deleted(api):
    pod = await make_pod(api)
    token = await get_token(api, pod)
    who = await api.ok("POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews", {}, **bearer(token))
    info = who["status"]["userInfo"]
    assert info["username"] == "system:serviceaccount:default:app"
    assert info["extra"]["authentication.kubernetes.io/pod-name"] == ["web"]
    assert (await api.call("GET", "/apis", **bearer(token))).status == 200
    refused = await api.call("GET", "/api/v1/secrets", **bearer(token))
    assert refused.status == 403
    await api.ok("DELETE", f"{PODS}/web?gracePeriodSeconds=0")
    await api.settled(SECONDS)
    assert (await api.call("GET", "/apis", **bearer(token))).status == 401


async def test_default_pod_token_is_renewed_hourly_and_valid_for_a_year(api):
    pod = await make_pod(api)
    status = (await api.ok("POST", f"{ACCOUNTS}/app/token", request(pod, expirationSeconds=3607)))["status"]
    claims = jwt.decode(status["token"], options={"verify_signature": False})
    assert claims["exp"] - claims["iat"] == 365 * 24 * 3600
    renewal = parse_rfc3339(status["expirationTimestamp"]).timestamp()
    assert renewal == claims["kubernetes.io"]["warnafter"] == claims["iat"] + 3607
    for token in (
        await get_token(api, expirationSeconds=3607),
        await get_token(api, pod, expirationSeconds=3607, audiences=["vault"]),
    ):
        claims = jwt.decode(token, options={"verify_signature": False})
        assert claims["exp"] - claims["iat"] == 3607


async def test_token_lifetime_and_binding_limits(api):
    pod = await make_pod(api)
    other = await make_pod(api, "other", account="default")
    answer = await api.ok("POST", f"{ACCOUNTS}/app/token", request(pod, expirationSeconds=7200))
    assert (answer["kind"], answer["spec"]["expirationSeconds"]) == ("TokenRequest", 7200)
    claims = jwt.decode(answer["status"]["token"], options={"verify_signature": False})
    assert claims["exp"] - claims["iat"] == 7200
    wrong = {
        422: [request(expirationSeconds=60), request(expirationSeconds=1 << 33)],
        400: [request(other)],
        409: [request({"metadata": {"name": "web", "uid": "another"}})],
        404: [request({"metadata": {"name": "nobody", "uid": ""}})],
    }
    for code, bodies in wrong.items():
        for body in bodies:
            assert (await api.call("POST", f"{ACCOUNTS}/app/token", body)).status == code, body
    strange = request()
    strange["spec"]["boundObjectRef"] = {"kind": "Deployment", "apiVersion": "apps/v1", "name": "web"}
    assert (await api.call("POST", f"{ACCOUNTS}/app/token", strange)).status == 400
    assert (await api.call("POST", f"{ACCOUNTS}/nobody/token", request())).status == 404
    assert (await api.call("GET", f"{ACCOUNTS}/app/token")).status == 405


async def test_a_node_gets_tokens_for_its_own_pods_only(api):
    """Not unbound, not of a pod elsewhere, not of an account that none of its pods uses."""
    mine, far = await make_pod(api), await make_pod(api, "far", "n2")
    await api.ok("POST", ACCOUNTS, {"metadata": {"name": "unused"}})
    path = f"{ACCOUNTS}/app/token"
    assert (await api.call("POST", path, request(mine), **NODE)).status == 201
    assert (await api.call("POST", path, request(far), **NODE)).status == 403
    assert (await api.call("POST", path, request(), **NODE)).status == 403
    assert (await api.call("POST", f"{ACCOUNTS}/unused/token", request(mine), **NODE)).status == 403


async def test_a_token_review_returns_the_user_and_audiences(api):
    plain, vault = await get_token(api), await get_token(api, audiences=["vault", "db"])

    async def review(token, **spec):
        return (await api.ok("POST", REVIEWS, {"spec": {"token": token, **spec}}))["status"]

    found = await review(plain)
    assert (found["authenticated"], found["user"]["username"]) == (True, "system:serviceaccount:default:app")
    assert (await review(vault))["authenticated"] is False
    found = await review(vault, audiences=["db", "x"])
    assert (found["authenticated"], found["audiences"]) == (True, ["db"])
    assert (await review(plain, audiences=["db"]))["authenticated"] is False
    assert (await review("nonsense"))["authenticated"] is False
    assert (await api.call("POST", REVIEWS, {"spec": {}})).status == 400
    assert (await api.call("GET", REVIEWS)).status == 405


async def test_the_issuers_documents_let_others_check(api):
    token = await get_token(api)
    configuration = await api.get("/.well-known/openid-configuration", **bearer(token))
    assert configuration["jwks_uri"] == "https://api.test:6443/openid/v1/jwks"
    keys = jwt.PyJWKSet.from_dict(await api.get("/openid/v1/jwks", **bearer(token)))
    key = keys[jwt.get_unverified_header(token)["kid"]]
    times = {"verify_exp": False, "verify_iat": False, "verify_nbf": False}
    claims = jwt.decode(token, key, algorithms=["ES256"], audience=configuration["issuer"], options=times)
    assert claims["sub"] == "system:serviceaccount:default:app"


async def test_discovery_names_the_subresource(api):
    resources = (await api.get("/api/v1"))["resources"]
    token = next(r for r in resources if r["name"] == "serviceaccounts/token")
    assert (token["group"], token["kind"], token["verbs"]) == ("authentication.k8s.io", "TokenRequest", ["create"])


async def test_a_webhook_rejects_a_token(api, webhook):
    webhook.answers["/x"] = webhook.refuse()
    await webhook.declare(
        api, "Validating", name="accounts", rules=[{**webhook.rule, "resources": ["serviceaccounts"]}]
    )
    await get_token(api)
    await webhook.declare(api, "Validating", rules=[{**webhook.rule, "resources": ["serviceaccounts/token"]}])
    assert (await api.call("POST", f"{ACCOUNTS}/app/token", request())).status == 403
    ((_, asked),) = webhook.asked
    assert asked["kind"] == {"group": "authentication.k8s.io", "version": "v1", "kind": "TokenRequest"}
    assert asked["resource"] == {"group": "", "version": "v1", "resource": "serviceaccounts"}
    assert (asked["operation"], asked["subResource"], asked["name"], asked["oldObject"]) == (
        "CREATE",
        "token",
        "app",
        None,
    )
    assert asked["object"]["spec"]["audiences"]


async def test_a_mutated_token_request_is_validated_and_signed(api, webhook):
    await webhook.declare(api, "Mutating", rules=[{**webhook.rule, "resources": ["serviceaccounts/token"]}])
    shorter = {"op": "replace", "path": "/spec/expirationSeconds", "value": 700}
    webhook.answers["/x"] = webhook.change(shorter)
    claims = jwt.decode(await get_token(api), options={"verify_signature": False})
    assert claims["exp"] - claims["iat"] == 700
    webhook.answers["/x"] = webhook.change({**shorter, "value": 1})
    assert (await api.call("POST", f"{ACCOUNTS}/app/token", request())).status == 422


async def test_a_token_is_requested_and_reviewed_in_protobuf(api):
    async def post(path, kind, spec):
        body = go_client.as_protobuf({"apiVersion": "authentication.k8s.io/v1", "kind": kind, "spec": spec})
        return (await api.ok("POST", path, body, headers={"content-type": MEDIA_TYPE}))["status"]

    await api.ok("POST", ACCOUNTS, {"metadata": {"name": "typed"}})
    issued = await post(f"{ACCOUNTS}/typed/token", "TokenRequest", {"expirationSeconds": 600})
    reviewed = await post(REVIEWS, "TokenReview", {"token": issued["token"]})
    assert reviewed["user"]["username"] == "system:serviceaccount:default:typed"
