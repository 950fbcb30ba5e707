"""Everything that calls dns-lexicon. As a program, it reads a request from each line, and prints each result.

lexicon's `Client` is not used, because it downloads the public suffix list to guess the zone, which is known here.
"""

import json
import signal
import sys
from argparse import ArgumentParser
from typing import Any, NamedTuple

import tldextract
from lexicon._private.discovery import find_missing_extras, find_providers, load_provider_module
from lexicon.config import ConfigResolver, DictConfigSource

TOO_MANY_REQUESTS = 429
RATE_LIMIT_SECONDS = 60.0
"""For a vendor that does not give a time."""


class RequestError(Exception):
    """A failure whose message is complete."""


class _Listed(NamedTuple):
    """A record as the vendor spells it."""

    content: str
    ttl: int | None


def _build(request: dict[str, Any]) -> Any:
    """Return a new instance of the vendor's class, because some cache the zone. Its only settings are the request's."""
    vendor = request["vendor"]
    try:
        provider_class = load_provider_module(vendor).Provider
    except ImportError:
        provider_class = None
    if provider_class is None or find_missing_extras(vendor):
        if vendor in find_providers():
            raise RequestError(f"{vendor} needs more libraries: install dns-lexicon[{vendor}] with the extension")
        raise RequestError(f"lexicon has no vendor {vendor}; it has {', '.join(find_providers())}")
    parser = ArgumentParser()
    provider_class.configure_parser(parser)
    defaults = vars(parser.parse_args([]))
    unknown = sorted(set(request["options"]) - set(defaults))
    if unknown:
        raise RequestError(f"{vendor} has no option {unknown[0]}; it has {', '.join(defaults)}")
    settings = {"provider_name": vendor, "domain": request["domain"], "ttl": request["ttl"]}
    resolver = ConfigResolver()  # type: ignore[no-untyped-call]
    provider = provider_class(resolver.with_dict({**settings, vendor: defaults | request["options"]}))
    changed = [*request.get("remove", ()), *request.get("add", ())]
    _keep_absolute(provider, {value for _name, record_type, value in changed if record_type == "CNAME"})
    return provider


def _keep_absolute(provider: Any, targets: set[str]) -> None:
    """Stop lexicon from appending the zone to the target of a CNAME that leads out of the zone."""
    full_name = provider._full_name  # noqa: SLF001

    def absolute_name(name: str) -> str:
        bare = name.rstrip(".")
        is_absolute = bare in targets or (name.endswith(".") and "." in bare)
        return bare if is_absolute else str(full_name(name))

    provider._full_name = absolute_name  # noqa: SLF001
    provider._fqdn_name = lambda name: f"{absolute_name(name)}."  # noqa: SLF001


def _read(provider: Any, name: str) -> dict[tuple[str, str, str], _Listed]:
    """Return the records of a name."""
    found = {}
    for listed in provider.list_records(None, name):
        if _full_name(listed["name"], provider.domain) != name:
            continue
        contents = listed.get("content") or ""  # Route 53's aliases have none
        for content in contents if isinstance(contents, list) else [contents]:
            found[name, listed["type"], _value_of(listed["type"], str(content))] = _Listed(content, listed.get("ttl"))
    return found


def _full_name(listed: str, domain: str) -> str:
    name = listed.lower().replace("\\052", "*").rstrip(".").removeprefix("@").removeprefix(".")
    if name == domain or name.endswith(f".{domain}"):
        return name
    return f"{name}.{domain}" if name else domain


def _value_of(record_type: str, content: str) -> str:
    if record_type != "TXT":
        return content.rstrip(".").lower()
    is_quoted = len(content) > 1 and content[0] == content[-1] == '"'
    return content[1:-1].replace('" "', "") if is_quoted else content


def _change(provider: Any, remove: list[list[str]], add: list[list[str]], ttl_seconds: int) -> None:
    existing = _read(provider, [*remove, *add][0][0])
    # Many vendors have one TTL for a name and type, and write lexicon's option with each change.
    kept_ttls = {key[1]: listed.ttl for key, listed in existing.items() if list(key) not in remove}
    for name, record_type, value in remove:
        listed = existing.get((name, record_type, value))
        content = listed.content if listed else ""
        _set_ttl(provider, kept_ttls.get(record_type) or ttl_seconds)
        # Without a content, lexicon would delete every value.
        if content and provider.delete_record(None, record_type, name, content) is False:
            raise RequestError(f"{provider.provider_name} did not delete the {record_type} record of {name}")
    for name, record_type, value in add:
        _set_ttl(provider, kept_ttls.get(record_type) or ttl_seconds)
        if provider.create_record(record_type, name, value) is False:
            raise RequestError(f"{provider.provider_name} did not create the {record_type} record of {name}")


def _set_ttl(provider: Any, seconds: int) -> None:
    provider.config.add_config_source(DictConfigSource({"ttl": seconds}), 0)


def _handle(request: dict[str, Any]) -> list[tuple[str, str, str]]:
    provider = _build(request)
    provider.authenticate()
    try:
        if "name" in request:
            return list(_read(provider, request["name"]))
        _change(provider, request["remove"], request["add"], request["ttl"])
        return []
    finally:
        provider.cleanup()


def _describe(vendor: str, error: Exception) -> dict[str, Any]:
    """Describe an error without its URL, in which some vendors have a session's token."""
    response = getattr(error, "response", None)
    status = getattr(response, "status_code", None)
    if response is not None and status is not None:
        header = response.headers.get("Retry-After", "")
        default = RATE_LIMIT_SECONDS if status == TOO_MANY_REQUESTS else 0.0
        seconds = float(header) if header.isdecimal() else default
        return {"error": f"{vendor} responded with {status} {response.reason}", "retry_after": seconds}
    if isinstance(error, RequestError):
        return {"error": str(error), "retry_after": 0.0}
    if isinstance(error, OSError):
        return {"error": f"no response from {vendor}: {type(error).__name__}", "retry_after": 0.0}
    return {"error": f"{vendor}: {type(error).__name__}: {error}", "retry_after": 0.0}


def main() -> None:
    """Respond to requests until the input ends."""
    # Some vendors' modules call it. This one uses the list that comes with the library, and no cache.
    vars(tldextract)["extract"] = tldextract.TLDExtract(suffix_list_urls=(), cache_dir=None)
    results = sys.stdout
    sys.stdout = sys.stderr
    for line in sys.stdin:
        request = json.loads(line)
        signal.alarm(request["timeout"])
        try:
            response: dict[str, Any] = {"records": _handle(request)}
        except Exception as error:  # noqa: BLE001 - the vendors' modules raise anything
            response = _describe(request["vendor"], error)
        signal.alarm(0)
        print(json.dumps(response), file=results, flush=True)


if __name__ == "__main__":
    main()
