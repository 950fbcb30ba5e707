"""Validation of a webhook's address. Admission webhooks and conversion webhooks share it."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any
from urllib.parse import urlsplit

from windlass.apimachinery import checks, names
from windlass.apimachinery.field_errors import duplicates, invalid, invalid_each, required
from windlass.errors import FieldError

REVIEW_VERSIONS = frozenset({"v1", "v1beta1"})
URL_FORMAT = "desired format: https://host[/path]"


def validate_client_config(client: Mapping[str, Any], path: str) -> Iterator[FieldError]:
    """Check that a webhook has either a URL or a Service."""
    url = client.get("url")
    service = client.get("service")
    if url is not None and service is None:
        yield from invalid_each(f"{path}.url", url, _url_problems(url))
    elif service is not None and url is None:
        yield from checks.port(service["port"], f"{path}.service.port")
        yield from invalid_each(f"{path}.service.path", service.get("path"), _path_problems(service.get("path") or "/"))
    else:
        yield required(path, "exactly one of url or service is required")


def _url_problems(url: str) -> Iterator[str]:
    try:
        parts = urlsplit(url)
    except ValueError as error:
        yield f"url must be a valid URL: {error}; {URL_FORMAT}"
        return
    port = parts.netloc.rpartition("@")[2].rpartition("]")[2].partition(":")[2]
    if " " in parts.netloc or (port and not port.isdigit()):
        yield f"url must have a valid host and port; {URL_FORMAT}"
    if parts.scheme != "https":
        yield f"'https' is the only allowed URL scheme; {URL_FORMAT}"
    if not parts.netloc:
        yield f"host must be specified; {URL_FORMAT}"
    if "@" in parts.netloc:
        yield "user information is not permitted in the URL"
    if parts.fragment or parts.query:
        yield "fragments and query parameters are not permitted in the URL"


def _path_problems(text: str) -> Iterator[str]:
    if not text.startswith("/"):
        yield "must start with a '/'"
    elif text != "/":
        for index, segment in enumerate(text[1:].removesuffix("/").split("/")):
            yield from (f"segment[{index}]: {problem}" for problem in names.validate_dns1123_subdomain(segment))


def validate_review_versions(versions: Sequence[str], path: str) -> Iterator[FieldError]:
    """Check the versions of AdmissionReview or ConversionReview that a webhook accepts."""
    for index, version in enumerate(versions):
        yield from invalid_each(f"{path}[{index}]", version, names.validate_dns1035_label(version))
    yield from duplicates(path, versions)
    if REVIEW_VERSIONS.isdisjoint(versions):
        yield invalid(path, versions, "must include at least one of v1, v1beta1")
