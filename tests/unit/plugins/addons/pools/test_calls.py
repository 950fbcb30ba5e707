"""Mistakes of a provider's author."""

import sys
from types import SimpleNamespace

import pytest

from windlass_pools import ProviderRegistration
from windlass_pools.calls import ProviderCalls, ProviderError, listed_names

POOL = {"metadata": {"name": "cpu"}, "spec": {"provider": {"name": "mine"}}}


def registration(method):
    return ProviderRegistration("mine", lambda _context: SimpleNamespace(list=method))


@pytest.mark.parametrize(
    ("registrations", "error"),
    [
        ([registration(lambda: None)], "not NoneType"),
        ([registration(lambda: "cpu-1")], "not str"),
        ([registration(lambda: [{"name": "cpu-1"}])], "as a string"),
        ([registration(sys.exit)], "SystemExit"),
        ([registration(list), registration(list)], "several plugins"),
    ],
)
async def test_a_mistake_is_an_error_and_no_empty_list(registrations, error):
    with pytest.raises(ProviderError, match=error):
        await ProviderCalls(None, lambda: registrations).call(POOL, "cluster", listed_names)
