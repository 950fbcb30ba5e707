"""The node authorizer searches a node's pods once, and never relies on what it found earlier."""

import pytest

from tests.support.pods import build_pod
from windlass.caches import clear_transient
from windlass_auth.authorizers.node_references import is_referenced


class Reader:
    def __init__(self, pod):
        self.pod = pod
        self.searches = 0

    def get(self, *key):
        return self.pod if key == ("pods", "default", "web") else None

    def list(self, *_selection):
        self.searches += 1
        return [self.pod] if self.pod else []


def web(node, account):
    return build_pod("web", nodeName=node, serviceAccountName=account)


@pytest.mark.parametrize("replacement", [None, web("n2", "app"), web("n1", "other")])
def test_access_needs_one_search_and_ends_with_the_pod(replacement):
    clear_transient()
    reader = Reader(web("n1", "app"))
    for _ in range(3):
        assert is_referenced("serviceaccounts", "default", "app", "n1", reader)
    assert reader.searches == 1
    assert not is_referenced("secrets", "default", "app", "n1", reader)
    reader.pod = replacement
    assert not is_referenced("serviceaccounts", "default", "app", "n1", reader)
