from datetime import timedelta

import pytest

from windlass.errors import UnauthorizedError
from windlass.plugin.interfaces.authn import Credentials
from windlass.testing.clock import FakeClock
from windlass_auth.authenticators.bootstrap_tokens import BootstrapTokenAuthenticator, new_token, token_secret

CLOCK = FakeClock()
TOKEN = "abcdef.0123456789abcdef"


class Reader:
    def __init__(self, *secrets):
        self.secrets = {one["metadata"]["name"]: one for one in secrets}

    def get(self, resource, namespace, name):
        assert (resource, namespace) == ("secrets", "kube-system")
        return self.secrets.get(name)


def ask(token, *secrets):
    return BootstrapTokenAuthenticator(Reader(*secrets), CLOCK).authenticate(Credentials(bearer_token=token))


def test_a_token_names_a_bootstrapper():
    for expires in (None, CLOCK.now() + timedelta(hours=1)):
        user = ask(TOKEN, token_secret(TOKEN, expires))
        assert (user.name, user.groups[0]) == ("system:bootstrap:abcdef", "system:bootstrappers")


def test_other_tokens_are_left_to_other_authenticators():
    assert ask("") is None
    assert ask("eyJ.eyJ.x") is None


@pytest.mark.parametrize(
    "secret",
    [
        token_secret(new_token(), None),
        token_secret("abcdef.0123456789abcdee", None),
        token_secret(TOKEN, CLOCK.now()),
        {**token_secret(TOKEN, None), "type": "Opaque"},
        {**token_secret(TOKEN, None), "data": {"token-secret": "%"}},
        token_secret("abcdef.schlüssel", None),
    ],
)
def test_unknown_wrong_and_expired_ones_are_rejected(secret):
    with pytest.raises(UnauthorizedError, match="bootstrap token"):
        ask(TOKEN, secret)
