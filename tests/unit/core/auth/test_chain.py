"""Authorisers asked one after the other."""

import pytest

from windlass.auth.authorizers import AdminAuthorizer
from windlass.auth.chain import AuthorizerChain
from windlass.errors import UnavailableError
from windlass.plugin.interfaces.authn import Attributes, Decision, Rules, UserInfo

ASKED = Attributes(UserInfo("ann"), "get", resource="pods")
YES, NO, NOTHING = Decision(True, "yes"), Decision(False, "no"), Decision(None)


class Says:
    def __init__(self, decision):
        self.decision = decision

    def authorize(self, _attributes, _reader):
        return self.decision


class Lists(Says):
    def rules(self, _user, namespace, _reader):
        return Rules([{"verbs": [namespace]}], (), "not all")


@pytest.mark.parametrize(
    ("said", "decided"),
    [
        ([], NOTHING),
        ([NOTHING, YES, NO], YES),
        ([NOTHING, NO, YES], NO),
        ([Decision(None, "a"), NOTHING, Decision(None, "b")], Decision(None, "a; b")),
    ],
)
def test_the_first_opinion_counts(said, decided):
    assert AuthorizerChain([Says(one) for one in said], None).decide(ASKED) == decided


@pytest.mark.parametrize("said", [NOTHING, NO])
def test_a_denial_waits_until_the_caches_are_synced(said):
    assert AuthorizerChain([Says(YES)], None, lambda: False).decide(ASKED) == YES
    with pytest.raises(UnavailableError):
        AuthorizerChain([Says(said)], None, lambda: False).decide(ASKED)


def test_an_authorizer_without_rule_resolution_is_named():
    found = AuthorizerChain([Says(YES), AdminAuthorizer(), Lists(YES)], None).rules(ASKED.user, "ns")
    assert found.resource == [{"verbs": ["ns"]}]
    assert found.incomplete == "Says does not support user rule resolution, not all"
