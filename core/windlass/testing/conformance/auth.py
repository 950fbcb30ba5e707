"""The conformance suites for authenticators and authorizers.

For `AuthenticatorConformance`, provide the fixtures `authenticator` and `credentials`, which it must accept. For
`AuthorizerConformance`, provide `authorizer` and `examples`: requests, each with the expected `Decision.allowed`. Both
have the fixture `reader`, a `FakeReader` to which your fixtures can add objects.
"""

import copy
import socket
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from itertools import product
from typing import Any
from unittest import mock

import pytest

from windlass.errors import UnauthorizedError
from windlass.plugin.interfaces.authn import (
    ANONYMOUS,
    AUTHENTICATED_GROUP,
    Attributes,
    Authenticator,
    Authorizer,
    Credentials,
    Rules,
    RulesResolver,
    UserInfo,
)
from windlass.testing.reader import FakeReader

Examples = Sequence[tuple[Attributes, bool | None]]
_UNKNOWN_USER = UserInfo("conformance-stranger", (AUTHENTICATED_GROUP,))
_OTHER_ISSUER_JWT = "eyJhbGciOiJSUzI1NiJ9.eyJpc3MiOiJodHRwczovL2ZvcmVpZ24uaW52YWxpZCJ9.c2lnbmF0dXJl"
_MALFORMED = (" ", ".", "..", "a.b.c", "e30.e30.", "W10.W10.W10", "\x00", "ünï", "\udc80", "x" * 100_000)


@contextmanager
def _offline() -> Iterator[None]:
    """Fail if this thread opens a connection or resolves a name. A plugin's background threads may."""
    own = threading.current_thread()

    def guarded(function: Any) -> Any:
        def call(*arguments: Any, **named: Any) -> Any:
            if threading.current_thread() is own:
                pytest.fail("the driver used the network, which would block every request of the API server")
            return function(*arguments, **named)

        return call

    with (
        mock.patch.object(socket.socket, "connect", guarded(socket.socket.connect)),
        mock.patch.object(socket, "getaddrinfo", guarded(socket.getaddrinfo)),
    ):
        yield


def _user(authenticator: Authenticator, credentials: Credentials) -> UserInfo | None:
    """Return the user, or None if the credentials are rejected or left to other authenticators."""
    try:
        with _offline():
            return authenticator.authenticate(credentials)
    except UnauthorizedError as error:
        message = str(error)
        token = credentials.bearer_token
    assert len(token) < 16 or token not in message, "the error, which is logged, contains the token"
    return None


class AuthenticatorConformance:
    """The tests that every authenticator must pass."""

    @pytest.fixture
    def reader(self) -> FakeReader:
        """Return the objects that the authenticator may read."""
        return FakeReader()

    def test_valid_credentials_have_a_user(self, authenticator: Authenticator, credentials: Credentials) -> None:
        """The user has a name and a sequence of groups, and is the same each time."""
        user = _user(authenticator, credentials)
        assert isinstance(user, UserInfo)
        assert user.name
        assert not isinstance(user.groups, str)
        assert all(isinstance(group, str) for group in user.groups)
        assert _user(authenticator, credentials) == user

    def test_other_credentials_are_left_alone(self, authenticator: Authenticator, credentials: Credentials) -> None:
        """An error for another type of credential would keep the later authenticators from seeing it."""
        unrelated = [Credentials(), Credentials(bearer_token=_OTHER_ISSUER_JWT)]
        if not credentials.peer_certificate:
            unrelated.append(Credentials({"subject": ((("commonName", "someone"),),)}))
        with _offline():
            assert [authenticator.authenticate(other) for other in unrelated] == [None] * len(unrelated)

    def test_malformed_tokens_have_no_user(self, authenticator: Authenticator) -> None:
        """No token causes an exception other than UnauthorizedError."""
        for token in _MALFORMED:
            assert _user(authenticator, Credentials(bearer_token=token)) is None, ascii(token[:20])

    def test_altered_tokens_have_no_user(self, authenticator: Authenticator, credentials: Credentials) -> None:
        """Every part of a token counts, also after the valid one has been seen."""
        token = credentials.bearer_token
        if not token:
            pytest.skip("the authenticator does not use tokens")
        assert _user(authenticator, credentials)
        half = len(token) // 2
        altered = [token[:half], f"{token}abcd", f"{token}\udc80", f"{token[:-4]}ünï"]
        # Not the last character, because some of its bits are padding in base64.
        altered += [
            token[:at] + ("b" if token[at] == "a" else "a") + token[at + 1 :] for at in (0, half, len(token) - 3)
        ]
        for forged in altered:
            assert _user(authenticator, Credentials(bearer_token=forged)) is None, ascii(forged)

    def test_only_requested_audiences_are_returned(
        self, authenticator: Authenticator, credentials: Credentials
    ) -> None:
        """Credentials for the API server are not valid for another audience."""
        user = _user(authenticator, credentials._replace(audiences=("https://foreign.invalid",)))
        assert user is None or "https://foreign.invalid" not in user.audiences


def _allowed(authorizer: Authorizer, attributes: Attributes, reader: FakeReader) -> bool | None:
    decision = authorizer.authorize(attributes, reader)
    assert decision.allowed is None or isinstance(decision.allowed, bool), attributes
    assert isinstance(decision.reason, str), attributes
    return decision.allowed


def _requests(user: UserInfo) -> Iterator[Attributes]:
    """Yield requests of every shape, for objects that do not exist."""
    resources = [("", "pods"), ("", "secrets"), ("", "nodes"), ("", "namespaces"), ("unknown.invalid", "things")]
    verbs = ("get", "list", "watch", "create", "patch", "delete", "impersonate", "")
    for verb, (group, resource), subresource, namespace, name in product(
        verbs, resources, ("", "status"), ("", "absent"), ("", "ünï/..")
    ):
        yield Attributes(user, verb, group, "v1", resource, subresource, namespace, name)
    for path in ("", "/", "/unknown/.."):
        yield Attributes(user, "get", path=path)


class AuthorizerConformance:
    """The tests that every authorizer must pass."""

    @pytest.fixture
    def reader(self) -> FakeReader:
        """Return the objects that the authorizer may read."""
        return FakeReader()

    def test_examples_in_any_order(self, authorizer: Authorizer, examples: Examples, reader: FakeReader) -> None:
        """No decision depends on an earlier one, and the reader's objects stay as they are."""
        assert any(allowed is not None for _, allowed in examples), "give an example that the authorizer decides"
        before = copy.deepcopy(reader.objects)
        with _offline():
            for attributes, allowed in (*examples, *reversed(examples)):
                assert _allowed(authorizer, attributes, reader) is allowed, attributes
        assert reader.objects == before

    def test_every_request_gets_a_decision(
        self, authorizer: Authorizer, examples: Examples, reader: FakeReader
    ) -> None:
        """Empty attributes, unknown resources and missing objects cause no exception."""
        with _offline():
            for user in (*(attributes.user for attributes, _ in examples), UserInfo("no-groups")):
                for attributes in _requests(user):
                    _allowed(authorizer, attributes, reader)

    def test_strangers_gain_no_access(self, authorizer: Authorizer, examples: Examples, reader: FakeReader) -> None:
        """Unknown and anonymous users can neither read Secrets nor write, also after another user was allowed to."""
        with _offline():
            for attributes, _ in examples:
                _allowed(authorizer, attributes, reader)
            for user in (_UNKNOWN_USER, ANONYMOUS):
                for attributes in (*_requests(user), *(request._replace(user=user) for request, _ in examples)):
                    if attributes.resource == "secrets" or attributes.verb not in ("get", "list", "watch"):
                        assert not _allowed(authorizer, attributes, reader), attributes

    def test_rules(self, authorizer: Authorizer, examples: Examples, reader: FakeReader) -> None:
        """A user who is allowed something has rules, or a note that they are incomplete."""
        if not isinstance(authorizer, RulesResolver):
            pytest.skip("the authorizer does not list rules")
        for attributes, allowed in examples:
            rules = authorizer.rules(attributes.user, attributes.namespace, reader)
            assert isinstance(rules, Rules)
            assert all(rule.get("verbs") for rule in (*rules.resource, *rules.non_resource))
            assert not allowed or rules.resource or rules.non_resource or rules.incomplete, attributes
