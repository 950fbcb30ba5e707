"""The built-in authenticators and authorizers under the suites, and faulty ones that the suites must reject."""

import socket

import pytest

from tests.support.suites import without
from windlass import Attributes, AuthenticatorContext, Credentials, Decision, DriverContext, UnauthorizedError, UserInfo
from windlass.client.asgi import peer_certificate
from windlass.clock import SystemClock
from windlass.testing.conformance.auth import AuthenticatorConformance, AuthorizerConformance
from windlass.testing.reader import FakeReader
from windlass_auth import plugin
from windlass_auth.authenticators.bootstrap_tokens import token_secret
from windlass_auth.service_accounts.tokens import ServiceAccountTokens

TOKEN = "abcdef.0123456789abcdef"
AUTHENTICATORS = {one.name: one.build for one in plugin.register_authenticators()}
AUTHORIZERS = {one.name: one.build for one in plugin.register_authorizers()}
ADA, NODE = UserInfo("ada"), UserInfo("system:node:n1", ("system:nodes",))
JOINER = UserInfo("system:bootstrap:abcdef", ("system:bootstrappers",))
SECRET = Attributes(ADA, "get", resource="secrets", namespace="shop", name="key")
EXAMPLES = {
    "admin": [(SECRET._replace(user=UserInfo("root", ("system:masters",))), True), (SECRET, None)],
    "health": [(Attributes(ADA, "get", path="/readyz"), True), (SECRET, None)],
    "node": [(SECRET._replace(user=NODE), True), (SECRET._replace(user=NODE, name="other"), False), (SECRET, None)],
    "bootstrap": [(Attributes(JOINER, "create", "windlass.dev", "v1", "nodejoins"), True), (SECRET, None)],
    "rbac": [(SECRET, True), (SECRET._replace(namespace="other"), None)],
}


@pytest.fixture(scope="module")
def pki(tmp_path_factory):
    return tmp_path_factory.mktemp("pki")


class BuiltIn(AuthenticatorConformance):
    @pytest.fixture
    def authenticator(self, name, reader, pki):
        (pki / "tokens.csv").write_text(f"{TOKEN},ada,1\n")
        reader.put("secrets", token_secret(TOKEN, None))
        reader.put("serviceaccounts", {"metadata": {"name": "ci", "namespace": "shop", "uid": "u1"}})
        config = {"token_file": pki / "tokens.csv", "pki_dir": str(pki), "reader": reader, "clock": SystemClock()}
        return AUTHENTICATORS[name](AuthenticatorContext.of(config))

    @pytest.fixture
    def credentials(self, name, pki):
        if name == "service-account":
            claims = {"serviceaccount": {"name": "ci", "uid": "u1"}}
            token, _ = ServiceAccountTokens(pki, SystemClock()).issue("shop", "ci", claims, audiences=(), seconds=3600)
            return Credentials(bearer_token=token)
        return Credentials(peer_certificate("ada", ())) if name == "certificate" else Credentials(bearer_token=TOKEN)


@pytest.mark.parametrize("name", [name for name in AUTHENTICATORS if name != "certificate"])
class TestTokens(BuiltIn):
    pass


@pytest.mark.parametrize("name", ["certificate"])
@without("test_altered_tokens_have_no_user")
class TestCertificate(BuiltIn):
    pass


@pytest.mark.parametrize("name", AUTHORIZERS)
class TestAuthorizers(AuthorizerConformance):
    @pytest.fixture
    def authorizer(self, name, reader):
        metadata = {"name": "one", "namespace": "shop"}
        reader.put("pods", {"metadata": metadata, "spec": {"nodeName": "n1", "imagePullSecrets": [{"name": "key"}]}})
        rules = [{"verbs": ["get"], "apiGroups": [""], "resources": ["secrets"]}]
        reader.put("roles.rbac.authorization.k8s.io", {"metadata": metadata, "rules": rules})
        binding = {"roleRef": {"kind": "Role", "name": "one"}, "subjects": [{"kind": "User", "name": "ada"}]}
        reader.put("rolebindings.rbac.authorization.k8s.io", {"metadata": metadata, **binding})
        return AUTHORIZERS[name](DriverContext())

    @pytest.fixture
    def examples(self, name):
        return EXAMPLES[name]


def driver(**methods):
    return type("Driver", (), {name: staticmethod(method) for name, method in methods.items()})()


def reject(credentials):
    raise UnauthorizedError(f"unknown token {credentials.bearer_token}")


@pytest.mark.parametrize(
    ("test", "authenticate", "error"),
    [
        ("altered_tokens_have_no_user", lambda one: ADA if one.bearer_token.startswith(TOKEN) else None, "abcd"),
        ("valid_credentials_have_a_user", reject, "contains the token"),
        ("other_credentials_are_left_alone", reject, "unknown token"),
        ("valid_credentials_have_a_user", lambda _: socket.getaddrinfo("127.0.0.1", 1), "used the network"),
    ],
)
def test_faulty_authenticators_fail(test, authenticate, error):
    run = getattr(AuthenticatorConformance(), f"test_{test}")
    with pytest.raises((AssertionError, UnauthorizedError, pytest.fail.Exception), match=error):
        run(driver(authenticate=authenticate), Credentials(bearer_token=TOKEN))


def test_an_authorizer_that_ignores_the_user_fails():
    authorizer = driver(authorize=lambda attributes, _: Decision(attributes.namespace == "shop" or None))
    with pytest.raises(AssertionError, match="conformance-stranger"):
        AuthorizerConformance().test_strangers_gain_no_access(authorizer, EXAMPLES["rbac"], FakeReader())
