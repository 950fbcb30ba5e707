"""The restart limit that each policy becomes."""

import pytest

from tests.support.compose import translated
from windlass_compose.markers import RESTART_LIMITS
from windlass_compose.translation import TranslationError


@pytest.mark.parametrize(
    ("keys", "limit"),
    [
        ({}, "web=0"),
        ({"restart": "no"}, "web=0"),
        ({"ports": ["80:80"]}, "web=unlimited"),
        ({"restart": "on-failure:3"}, "web=3"),
        ({"restart": "on-failure:0"}, "web=unlimited"),
        ({"restart": "unless-stopped"}, None),
        ({"restart": "always", "deploy": {"restart_policy": {"condition": "none"}}}, "web=0"),
        ({"deploy": {"restart_policy": {"condition": "on-failure", "max_attempts": 2}}}, "web=2"),
        ({"deploy": {"restart_policy": {"condition": "any"}}}, None),
    ],
)
def test_limit(keys, limit):
    workload = translated({"services": {"web": {"image": "a", **keys}}}).manifests[-1]
    assert workload["spec"]["template"]["metadata"]["annotations"].get(RESTART_LIMITS) == limit


def test_an_unknown_policy_is_rejected():
    with pytest.raises(TranslationError, match=r"services\.web\.restart: sometimes is not a restart policy"):
        translated({"services": {"web": {"image": "a", "restart": "sometimes"}}})
