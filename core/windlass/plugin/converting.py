"""Choose the manifest format of a request's files. The `windlass` command and the API server both do."""

import re
from collections.abc import Iterable, Mapping, Sequence

from windlass.config.text import EncodingError, decode_text
from windlass.errors import ConfigError
from windlass.plugin.formats import ManifestFormat

_FLOW_STYLE = re.compile(r"\s*[{\[]")


def is_manifest(content: bytes) -> bool:
    """Return whether a file has a top-level `apiVersion` and `kind`. This does not parse it, and loads no plugin."""
    try:
        text = decode_text(content)
    except EncodingError:
        return False
    template = r'\b{}"?\s*:' if _FLOW_STYLE.match(text) else "(?m)^{} *:"
    return all(re.search(template.format(key), text) for key in ("apiVersion", "kind"))


def parse_options(assignments: Iterable[str]) -> dict[str, list[str]]:
    """Return the values of `NAME=VALUE` items by name. Raises ConfigError."""
    options: dict[str, list[str]] = {}
    for assignment in assignments:
        name, equals, value = assignment.partition("=")
        if not equals:
            raise ConfigError(f"option {assignment[:100]!r}: expected NAME=VALUE")
        options.setdefault(name, []).append(value)
    return options


def choose_format(
    formats: Mapping[str, ManifestFormat], files: Mapping[str, bytes], options: Mapping[str, Sequence[str]]
) -> ManifestFormat | None:
    """Return the first format that claims one of the files, or None.

    Raises ConfigError if the other files are manifests, or if the format does not have one of the options.
    """
    manifests = [name for name, content in files.items() if is_manifest(content)]
    others = {name: content for name, content in files.items() if name not in manifests}
    for format_name, candidate in formats.items():
        claimed = next((name for name, content in others.items() if candidate.claims(name, content)), None)
        if claimed is None:
            continue
        if manifests:
            raise ConfigError(f"{claimed} is a {format_name} file and {manifests[0]} is not; submit them separately")
        if unknown := sorted(options.keys() - candidate.options.keys()):
            known = "".join(f"\n  {name}: {description}" for name, description in candidate.options.items())
            raise ConfigError(
                f"{format_name} files have no option {unknown[0][:100]!r}{known and '; they have:'}{known}"
            )
        return candidate
    if options:
        raise ConfigError(
            f"option {next(iter(options))[:100]!r}: no loaded plugin converts these files, so they have no options"
        )
    return None


def converted_name(files: Iterable[str]) -> str:
    """Return the name under which errors show a conversion's objects. Their lines are those of `apply --print`."""
    return f"{next(iter(files))} (converted)".lstrip()
