"""OIDC tokens, with a provider on loopback."""

import hashlib
import json
import ssl
import threading
import time
import urllib.request

import pytest
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from tests.support.oidc import DISCOVERY, providing
from windlass.errors import ConfigError, UnauthorizedError
from windlass.plugin.interfaces.authn import Credentials, UserInfo
from windlass.testing.clock import FakeClock
from windlass.testing.conformance.auth import AuthenticatorConformance
from windlass_oidc.authenticator import OidcAuthenticator
from windlass_oidc.keys import KEY_SET, LAST_FETCH
from windlass_oidc.options import OidcSchema

OTHER_KEY = rsa.generate_private_key(65537, 2048)


@pytest.fixture
def provider(tmp_path, monkeypatch):
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    with providing(tmp_path / "provider") as server:
        yield server
        fetched()


def fetched():
    for thread in threading.enumerate():
        if thread.name == "oidc-keys":
            thread.join()


def build(provider, clock=None, **options):
    authenticator = OidcAuthenticator(OidcSchema().load(provider.options | options), clock or FakeClock())
    fetched()
    return lambda token: authenticator.authenticate(Credentials(bearer_token=token))


def test_names_and_groups(provider):
    token = provider.token(email="a@example.org", groups=["developers", "system:masters"])
    assert build(provider)(token) == UserInfo(f"{provider.url}#u1")
    assert build(provider)(provider.token(kid=None)) == UserInfo(f"{provider.url}#u1")
    by_email = build(provider, username_claim="email", groups_claim="groups")
    assert by_email(token) == UserInfo("a@example.org", ("developers",))
    prefixed = build(provider, username_prefix="-", groups_claim="groups", groups_prefix="oidc:")
    assert prefixed(provider.token(groups="developers")) == UserInfo("u1", ("oidc:developers",))


def test_other_tokens_are_left_to_other_authenticators(provider):
    authenticate = build(provider)
    for token in ("", "abcdef.0123456789abcdef", "a.b.\udc80", provider.token(iss="https://other.example.org")):
        assert authenticate(token) is None


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"key": OTHER_KEY}, "Signature verification failed"),
        ({"key": None, "algorithm": "none"}, "alg value is not allowed"),
        ({"key": "s" * 32, "algorithm": "HS256"}, "alg value is not allowed"),
        ({"key": ec.generate_private_key(ec.SECP256R1()), "algorithm": "ES256"}, "invalid OIDC token"),
        ({"exp": 1}, "expired"),
        ({"exp": None}, "exp"),
        ({"nbf": 2**40}, "not yet valid"),
        ({"aud": "another"}, "Audience"),
        ({"aud": None}, "aud"),
        ({"email": None}, "email must be"),
        ({"email_verified": False}, "not verified"),
        ({"email": "system:node:node1"}, "reserved"),
        ({"groups": [1]}, "groups must be"),
        ({"hd": "other.example"}, "hd does not have"),
    ],
)
def test_an_invalid_token_is_rejected(provider, changes, reason):
    options = {"username_claim": "email", "groups_claim": "groups", "required_claims": {"hd": "example.org"}}
    authenticate = build(provider, signing_algorithms=["RS256", "ES256"], **options)
    valid = {"email": "a@example.org", "hd": "example.org"}
    assert authenticate(provider.token(**valid))
    with pytest.raises(UnauthorizedError, match=reason):
        authenticate(provider.token(**valid | changes))


def test_the_providers_clock_may_be_a_minute_ahead_but_expiry_is_exact(provider):
    authenticate = build(provider)
    assert authenticate(provider.token(nbf=time.time() + 55, iat=time.time() + 55))
    with pytest.raises(UnauthorizedError, match="not yet valid"):
        authenticate(provider.token(nbf=time.time() + 290))
    with pytest.raises(UnauthorizedError, match="expired"):
        authenticate(provider.token(exp=time.time() - 1))


async def test_keys_are_rotated_and_survive_an_outage(provider):
    clock = FakeClock()
    authenticate, new = build(provider, clock), provider.token(OTHER_KEY, "two")
    provider.publish(two=OTHER_KEY)
    for seconds, requests in ((0, 2), (10, 4)):
        await clock.advance(seconds)
        with pytest.raises(UnauthorizedError, match="key is not known"):
            authenticate(new)
        fetched()
        assert len(provider.requests) == requests
    with pytest.raises(UnauthorizedError):
        authenticate(provider.token())
    provider.documents.clear()
    await clock.advance(300)
    assert authenticate(new)
    fetched()
    assert len(provider.requests) == 5
    assert authenticate(new)


@pytest.mark.parametrize("fault", ["issuer", "jwks_uri", "ca_file"])
def test_an_untrusted_provider_gives_no_keys(provider, tmp_path, fault):
    (tmp_path / "keys").write_text(json.dumps(provider.documents["/keys"]))
    provider.documents[DISCOVERY][fault] = (tmp_path / "keys").as_uri()
    authenticate = build(provider, **({"ca_file": ""} if fault == "ca_file" else {}))
    with pytest.raises(UnauthorizedError, match="key is not known"):
        authenticate(provider.token())


def test_a_missing_ca_file_is_named(provider):
    with pytest.raises(ConfigError, match="cannot load /absent"):
        build(provider, ca_file="/absent")


def test_the_api_server_accepts_a_token(provider, windlass_cluster_factory):
    cluster = windlass_cluster_factory(nodes=0, controllers=[], config={"windlass-auth": {"oidc": provider.options}})
    fetched()
    request = urllib.request.Request(
        f"{cluster.server}/apis/authentication.k8s.io/v1/selfsubjectreviews",
        json.dumps({"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}).encode(),
        {"Authorization": f"Bearer {provider.token()}", "Content-Type": "application/json"},
    )
    tls = ssl.create_default_context(cafile=cluster.kubeconfig.parent / "pki" / "ca.crt")
    with urllib.request.urlopen(request, context=tls) as response:
        user = json.load(response)["status"]["userInfo"]
    assert (user["username"], user["groups"]) == (f"{provider.url}#u1", ["system:authenticated"])


class TestConformance(AuthenticatorConformance):
    @pytest.fixture
    def authenticator(self, provider):
        authenticator = OidcAuthenticator(OidcSchema().load(provider.options), FakeClock())
        fetched()
        return authenticator

    @pytest.fixture
    def credentials(self, provider):
        return Credentials(bearer_token=provider.token())


def test_metrics_show_the_last_fetches_and_the_keys_in_use(provider):
    clock = FakeClock()
    LAST_FETCH.clear()
    build(provider, clock)
    build(provider, clock, issuer_url=f"{provider.url}/")
    times = {sample.labels["result"]: sample.value for sample in LAST_FETCH.collect()[0].samples}
    assert times == dict.fromkeys(("success", "failure"), clock.now().timestamp())
    (in_use,) = KEY_SET.collect()[0].samples
    assert in_use.labels["jwt_issuer_hash"] == f"sha256:{hashlib.sha256(provider.url.encode()).hexdigest()}"
