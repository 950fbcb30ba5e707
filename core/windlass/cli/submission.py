"""Turn `-f` into what the manifests endpoint receives: the files themselves, or a manifest format's objects."""

import hashlib
import os
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial, wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from windlass.cli.connection import Connection
from windlass.cli.local.recall import recall_plugins
from windlass.cli.manifest_files import Kustomization, read_files
from windlass.cli.plugin_commands import has_third_parties
from windlass.cli.terminal import report
from windlass.config import load_config
from windlass.errors import ConfigError
from windlass.gc_tuning import seldom_collecting
from windlass.plugin.converting import choose_format, converted_name, is_manifest, parse_options
from windlass.plugin.formats import Conversion, FormatRequest, ManifestFormat

if TYPE_CHECKING:
    from windlass.client.manifests import ApplySet

BUILT_IN_FORMATS = "windlass.formats"
"""The entry point group of the built-in plugins that have a format. Importing all plugins would take a quarter of an apply."""
_STREAM = re.compile(r"/dev/stdin$|/dev/fd/|/proc/")
_OPTIONS = (
    click.option(
        "-O",
        "--option",
        "options",
        multiple=True,
        metavar="NAME=VALUE",
        help="An option of the files' format, such as profile=debug for a Compose file. Repeatable.",
    ),
    click.option(
        "--applyset", default="", metavar="NAME", help="Identifies the files for pruning.  [default: their paths]"
    ),
    click.option("--delete-data", is_flag=True, help="Also delete the claims, namespaces and CRDs that would be kept."),
    click.option("--take-over", is_flag=True, help="Confirm that these files replace others at their path or name."),
)


@dataclass(frozen=True, slots=True)
class Submission:
    """The arguments for `apply_manifests` or `delete_manifests`. `namespace` replaces the context's, unless it is ''."""

    files: Mapping[str, bytes]
    apply_set: "ApplySet | None"
    namespace: str = ""


def submission_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add `--option`, `--applyset`, `--delete-data` and `--take-over`. Only `read_submission` gets their values."""

    @wraps(command)
    def run(*, options: Sequence[str], applyset: str, delete_data: bool, take_over: bool, **arguments: Any) -> None:  # noqa: ARG001
        command(**arguments)

    for option in reversed(_OPTIONS):
        run = option(run)
    return run


def read_submission(  # noqa: PLR0913 - each by keyword
    paths: Sequence[str],
    *,
    recursive: bool = False,
    namespace: str = "",
    prune: bool = False,
    is_deletion: bool = False,
    connection: Connection | None = None,
    may_write: bool = False,
) -> Submission:
    """Read the files of `-f`, and convert them if a manifest format claims them. Raises WindlassError.

    The command needs `submission_options` and `--data-dir`. The other arguments are those of a `FormatRequest`.
    """
    from windlass.client.manifests import ApplySet  # noqa: PLC0415 - imports asyncio

    given = click.get_current_context().params
    if given["delete_data"] and not (prune or is_deletion):
        raise click.UsageError("--delete-data needs --prune")
    requested = ApplySet(given["applyset"], prune, prune and given["delete_data"], take_over=given["take_over"])
    request = FormatRequest(
        read_files(paths, recursive=recursive),
        namespace,
        parse_options(given["options"]),
        is_local=True,
        is_deletion=is_deletion,
        may_write=may_write,
        report=partial(report, err=True),
        apply_set=requested,
    )
    with seldom_collecting():  # most of its work is importing
        files, conversion = _convert(paths, request, connection)
    name = given["applyset"] or conversion.apply_set or _name_of_paths(paths, recursive=recursive)
    apply_set = replace(requested, name=name, origin=conversion.origin)
    if is_deletion and conversion.apply_set:
        return Submission({}, replace(apply_set, prune=True, delete_data=given["delete_data"]), conversion.namespace)
    if (prune or apply_set.take_over) and not name:
        raise click.UsageError("a pipe cannot be recognized the next time; name its objects with --applyset NAME")
    return Submission(
        files, replace(apply_set, selector=conversion.prune_selector) if name else None, conversion.namespace
    )


def _convert(
    paths: Sequence[str], request: FormatRequest, connection: Connection | None
) -> tuple[Mapping[str, bytes], Conversion]:
    """Return the manifests by file name, and the conversion that produced them. It is empty if there was none."""
    if any(isinstance(path, Kustomization) for path in paths):
        return request.files, Conversion(())
    if not request.options and all(is_manifest(content) or not content.strip() for content in request.files.values()):
        return request.files, Conversion(())
    formats = _load_formats()
    request = replace(request, files=_with_directories_resolved(paths, request.files, formats))
    chosen = choose_format(formats, request.files, request.options)
    if chosen is None:
        return request.files, Conversion(())
    if connection is None:
        import asyncio  # noqa: PLC0415 - `windlass get` imports this module, and needs no event loop

        conversion = asyncio.run(chosen.convert(request))
    else:
        conversion = connection.run(lambda client: chosen.convert(replace(request, client=client)))
    for warning in conversion.warnings:
        report(f"warning: {warning}", err=True)
    from windlass.apimachinery.parsing.yamlwrite import to_yaml_stream  # noqa: PLC0415 - manifests are sent unparsed

    return {converted_name(request.files): to_yaml_stream(conversion.objects).encode()}, conversion


def _name_of_paths(paths: Sequence[str], *, recursive: bool) -> str:
    """Return the name of the ApplySet of these paths, or '' if one is a stream. Many projects have an `app.yaml`."""
    absolute = sorted({os.path.abspath(path) for path in paths})  # noqa: PTH100 - a link such as `current` keeps its name
    is_stream = "-" in paths or any(_STREAM.match(path) or Path(path).is_fifo() for path in absolute)
    if is_stream:
        return ""
    scopes = [f"{path}/**" if recursive and Path(path).is_dir() else path for path in absolute]
    digest = hashlib.sha256(os.fsencode("\0".join(scopes))).hexdigest()[:16]
    words = re.findall(r"[a-z0-9]+", Path(absolute[0]).stem.lower()[:40])
    return "-".join([*words, digest])


def _load_formats() -> dict[str, ManifestFormat]:
    from importlib import metadata  # noqa: PLC0415 - manifests need no plugin

    from windlass.plugin import hookspecs  # noqa: PLC0415
    from windlass.plugin.loading.manager import PluginManager  # noqa: PLC0415

    data_dir = click.get_current_context().params["data_dir"]
    plugins = PluginManager(load_config(recall_plugins(data_dir)).plugins)
    own = metadata.distribution(hookspecs.PROJECT).entry_points
    # A third party's format may depend on any other plugin.
    plugins.load(None if has_third_parties(plugins.config.directories) else own.select(group=BUILT_IN_FORMATS))
    return plugins.build_all(hookspecs.register_manifest_formats, {})


def _with_directories_resolved(
    paths: Sequence[str],
    files: Mapping[str, bytes],
    formats: Mapping[str, ManifestFormat],
) -> dict[str, bytes]:
    """Let formats choose the files of directories. A project's other files, such as `package.json`, are not input."""
    resolved: dict[str, bytes] = {}
    for path in paths:
        if path == "-" or not Path(path).is_dir():
            name = "<stdin>" if path == "-" else str(Path(path))
            resolved[name] = files[name]
            continue
        listed = {name: content for name, content in files.items() if Path(name).is_relative_to(path)}
        resolved |= _files_of_directory(Path(path), listed, formats)
    return resolved


def _files_of_directory(
    directory: Path, listed: Mapping[str, bytes], formats: Mapping[str, ManifestFormat]
) -> Mapping[str, bytes]:
    manifests = [name for name, content in listed.items() if is_manifest(content)]
    claimed = [name for name, content in listed.items() if choose_format(formats, {name: content}, {})]
    if manifests and not claimed:
        return listed
    chosen = [str(file) for candidate in formats.values() for file in candidate.files_in(directory)]
    if claimed and not chosen:  # files that only happen to share a directory must not be merged
        raise ConfigError(f"{claimed[0]} is not a manifest; submit it separately, with `-f {claimed[0]}`")
    if not chosen:
        return listed
    report(f"using {', '.join(chosen)}", err=True)
    for skipped in manifests:
        report(f"warning: {skipped} is skipped; submit manifests with a separate command", err=True)
    return read_files(chosen)
