"""Choose the manifest format of a request's files, and convert them.

The `windlass` command and the API server both do.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path

from windlass.config.text import EncodingError, decode_text
from windlass.errors import ConfigError, PluginError, WindlassError
from windlass.plugin.formats import Conversion, FormatRequest, ManifestFormat

_FLOW_STYLE = re.compile(r"\s*[{\[]")
_API_GROUP = re.compile(rb"""apiVersion["']?\s*:\s*["']?([a-z0-9.-]+)/""")


def is_manifest(content: bytes) -> bool:
    """Return whether a file has a top-level `apiVersion` and `kind`. This does not parse it, and loads no plugin."""
    try:
        text = decode_text(content)
    except EncodingError:
        return False
    template = r'\b{}"?\s*:' if _FLOW_STYLE.match(text) else "(?m)^{} *:"
    return all(re.search(template.format(key), text) for key in ("apiVersion", "kind"))


def custom_groups_in(files: Mapping[str, bytes]) -> set[str]:
    """Return the API groups of custom resources that manifests mention. This does not parse them."""
    groups = {group.decode() for content in files.values() for group in _API_GROUP.findall(content)}
    return set(filter(is_custom_group, groups))


def is_custom_group(group: str) -> bool:
    """Return whether an API group is not one of Kubernetes'."""
    return "." in group and not group.endswith(".k8s.io")


def parse_options(assignments: Iterable[str]) -> dict[str, list[str]]:
    """Return the values of `NAME=VALUE` items by name. Raises ConfigError."""
    options: dict[str, list[str]] = {}
    for assignment in assignments:
        name, equals, value = assignment.partition("=")
        if not equals:
            raise ConfigError(f"option {assignment[:100]!r}: expected NAME=VALUE")
        options.setdefault(name, []).append(value)
    return options


class Formats:
    """The formats of one request. One that fails to recognize files does not keep another from converting its own."""

    def __init__(self, formats: Mapping[str, ManifestFormat], warn: Callable[[str], None]) -> None:
        self._formats = formats
        self._warn = warn
        self._listed: set[tuple[str, str]] = set()
        """Each format and file that `files_in` has returned. The format need not claim the file as well."""

    def files_in(self, directory: Path) -> dict[str, list[str]]:
        """Return the files that a directory stands for, by format. Raises WindlassError."""
        found = self._query(lambda name: [str(Path(file)) for file in self._formats[name].files_in(directory)])
        self._listed |= {(name, file) for name, files in found.items() for file in files}
        return found

    def claims(self, files: Mapping[str, bytes]) -> dict[str, list[str]]:
        """Return the files that each format claims. Raises WindlassError."""
        others = [file for file, content in files.items() if not is_manifest(content)]

        def claimed_by(name: str) -> list[str]:
            claims = self._formats[name].claims
            return [file for file in others if (name, file) in self._listed or claims(file, files[file])]

        return self._query(claimed_by)

    def choose(self, files: Mapping[str, bytes], options: Mapping[str, Sequence[str]]) -> str | None:
        """Return the name of the files' format, or None. Raises ConfigError for mixed files and unknown options."""
        claims = self.claims(files)
        if not claims:
            if options:
                option = next(iter(options))[:100]
                raise ConfigError(f"option {option!r}: no loaded plugin converts these files, so they have no options")
            return None
        listers = {name for name, file in self._listed if file in files}
        name = max(claims, key=lambda name: (name in listers, len(claims[name])))
        claimed = {file for of_format in claims.values() for file in of_format}
        for file, content in files.items():
            if file not in claims[name] and (file in claimed or is_manifest(content)):
                raise ConfigError(f"{claims[name][0]} is a {name} file and {file} is not; submit them separately")
        self._report_competing_claims(name, claims)
        with named_failure(f"the manifest format {name}"):
            described = dict(self._formats[name].options)
        if unknown := sorted(options.keys() - described.keys()):
            known = "".join(f"\n  {option}: {description}" for option, description in described.items())
            raise ConfigError(f"{name} files have no option {unknown[0][:100]!r}{known and '; they have:'}{known}")
        return name

    def _report_competing_claims(self, chosen: str, claims: Mapping[str, Sequence[str]]) -> None:
        """Warn about the other formats that claim the chosen one's files."""
        for name in sorted(claims.keys() - {chosen}):
            advice = f"to use {name}, add manifest_formats/{chosen} to `disabled` in [plugins]"
            self._warn(f"{claims[name][0] or 'the body'} is read as {chosen}, but {name} also claims it; {advice}")

    async def convert(self, name: str, request: FormatRequest) -> tuple[dict[str, bytes], Conversion]:
        """Return the manifests as one file, whose lines are those of `apply --print`, and the conversion."""
        from windlass.apimachinery.parsing.yamlwrite import to_yaml_stream  # noqa: PLC0415 - manifests are sent unparsed

        with named_failure(f"the manifest format {name}"):
            conversion = await self._formats[name].convert(request)
            if not isinstance(conversion, Conversion):
                raise TypeError(f"convert returned {type(conversion).__name__}, not a Conversion")
            text = to_yaml_stream(conversion.objects)
        return {f"{next(iter(request.files))} (converted)".lstrip(): text.encode()}, conversion

    def _query(self, files_of: Callable[[str], list[str]]) -> dict[str, list[str]]:
        """Return each format's files. A failure is raised only if no format has any."""
        found = {}
        failures = []
        for name in self._formats:
            try:
                with named_failure(f"the manifest format {name}"):
                    if files := files_of(name):
                        found[name] = files
            except WindlassError as error:
                failures.append(error)
        if failures and not found:
            raise failures[0]
        for failure in failures:
            self._warn(str(failure))
        return found


@contextmanager
def named_failure(subject: str) -> Iterator[None]:
    """Turn a plugin's unexpected exception into a PluginError."""
    try:
        yield
    except WindlassError as error:
        from windlass.aio.escapes import describe  # noqa: PLC0415 - `apply` imports this module for every file
        from windlass.boundary.calls import PluginCallError  # noqa: PLC0415

        if not isinstance(error, PluginCallError):
            raise
        cause = describe(error.__cause__) if error.__cause__ else str(error)
        raise PluginError(f"{subject} failed: {cause}") from error
    except Exception as error:
        origin = "".join(f" ({note})" for note in getattr(error, "__notes__", ()))
        raise PluginError(f"{subject} failed: {type(error).__name__}: {error}{origin}") from error
