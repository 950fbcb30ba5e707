"""The program that calls dns-lexicon. It reads a request from each line, and prints each result.

lexicon's `Client` is not used, because it downloads the public suffix list to guess the zone, which is known here.
"""

import json
import signal
import sys
from argparse import ArgumentParser
from typing import Any

import tldextract
from lexicon._private.discovery import find_missing_extras, find_providers, load_provider_module
from lexicon.config import ConfigResolver

from windlass_dns.provider import ProviderError, Record
from windlass_dns.providers.vendors import api_for

TOO_MANY_REQUESTS = 429
RATE_LIMIT_SECONDS = 60.0
"""For a vendor that does not give a time."""


def _build(request: dict[str, Any]) -> Any:
    """Return a new instance of the vendor's class, because some cache the zone. Its only settings are the request's."""
    vendor = request["vendor"]
    try:
        provider_class = load_provider_module(vendor).Provider
    except ImportError:
        provider_class = None
    if provider_class is None or find_missing_extras(vendor):
        if vendor in find_providers():
            raise ProviderError(f"{vendor} needs more libraries: install dns-lexicon[{vendor}] with the extension")
        raise ProviderError(f"lexicon has no vendor {vendor}; it has {', '.join(find_providers())}")
    parser = ArgumentParser()
    provider_class.configure_parser(parser)
    defaults = vars(parser.parse_args([]))
    unknown = sorted(set(request["options"]) - set(defaults))
    if unknown:
        raise ProviderError(f"{vendor} has no option {unknown[0]}; it has {', '.join(defaults)}")
    settings = {"provider_name": vendor, "domain": request["domain"], "ttl": request["ttl"]}
    resolver = ConfigResolver()  # type: ignore[no-untyped-call]
    return provider_class(resolver.with_dict({**settings, vendor: defaults | request["options"]}))


def _handle(request: dict[str, Any]) -> list[Record]:
    module = _build(request)
    api = api_for(module, request["ttl"])
    module.authenticate()
    try:
        if "name" in request:
            return api.list_records(request["name"])
        remove = [Record(*record) for record in request["remove"]]
        add = [Record(*record) for record in request["add"]]
        api.change_records([*remove, *add][0].name, remove, add)
        return []
    finally:
        module.cleanup()


def _describe(vendor: str, error: Exception) -> dict[str, Any]:
    """Describe an error without its URL, in which some vendors have a session's token."""
    response = getattr(error, "response", getattr(error.__cause__, "response", None))
    status = getattr(response, "status_code", None)
    if response is not None and status is not None:
        header = response.headers.get("Retry-After", "")
        default = RATE_LIMIT_SECONDS if status == TOO_MANY_REQUESTS else 0.0
        seconds = float(header) if header.isdecimal() else default
        return {"error": f"{vendor} responded with {status} {response.reason}", "retry_after": seconds}
    if isinstance(error, ProviderError):
        return {"error": str(error), "retry_after": 0.0}
    if isinstance(error, OSError):
        return {"error": f"no response from {vendor}: {type(error).__name__}", "retry_after": 0.0}
    return {"error": f"{vendor}: {type(error).__name__}: {error}", "retry_after": 0.0}


def respond(request: dict[str, Any]) -> dict[str, Any]:
    """Return the result of one request, or its error."""
    try:
        return {"records": _handle(request)}
    except Exception as error:  # noqa: BLE001 - the vendors' modules raise anything
        return _describe(request["vendor"], error)


def main() -> None:
    """Respond to requests until the input ends."""
    # Some vendors' modules call it. This one uses the list that comes with the library, and no cache.
    vars(tldextract)["extract"] = tldextract.TLDExtract(suffix_list_urls=(), cache_dir=None)
    results = sys.stdout
    sys.stdout = sys.stderr
    for line in sys.stdin:
        request = json.loads(line)
        signal.alarm(request["timeout"])
        response = respond(request)
        signal.alarm(0)
        print(json.dumps(response), file=results, flush=True)
