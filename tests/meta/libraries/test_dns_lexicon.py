"""The undocumented parts of dns-lexicon that the provider `lexicon` uses."""

import pytest

pytestmark = pytest.mark.long


def test_vendors_are_found_and_loaded_without_the_client():
    from lexicon._private.discovery import find_missing_extras, find_providers, load_provider_module

    assert "cloudflare" in find_providers()
    assert find_missing_extras("cloudflare") == []
    assert find_missing_extras("softlayer") != []
    assert callable(load_provider_module("cloudflare").Provider.configure_parser)


@pytest.mark.parametrize(("method", "expected"), [("_full_name", "www.a.test"), ("_fqdn_name", "www.a.test.")])
def test_vendors_complete_names_with_the_methods_that_are_replaced(method, expected):
    from lexicon._private.discovery import load_provider_module
    from lexicon.config import ConfigResolver

    provider = load_provider_module("cloudflare").Provider(ConfigResolver().with_dict({"domain": "a.test"}))
    assert getattr(provider, method)("www") == expected
