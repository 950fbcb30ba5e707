"""Turn `-f` into what the manifests endpoint receives: the files themselves, or a manifest format's objects."""

import os
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from functools import cache, partial, wraps
from importlib import import_module
from itertools import chain
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from windlass.cli.connection import Connection
from windlass.cli.local.recall import recall_plugins
from windlass.cli.manifest_files import (
    FilesTooLargeError,
    Kustomization,
    add_files,
    decrypt_files,
    read_as_stored,
    read_heads,
    read_path,
    subdirectories,
)
from windlass.cli.options import plugins_dir_option
from windlass.cli.plugin_commands import has_third_parties
from windlass.cli.terminal import report
from windlass.config import PluginsConfig, load_config
from windlass.errors import ConfigError, WindlassError
from windlass.gc_tuning import seldom_collecting
from windlass.plugin.converting import Formats, is_manifest, named_failure, parse_options
from windlass.plugin.formats import Conversion, FormatRequest, ManifestFormat
from windlass.plugin.loading.entry_points import own_entry_points
from windlass.version import OWN_DISTRIBUTION

if TYPE_CHECKING:
    from windlass.client.manifests import ApplySet

BUILT_IN_FORMATS = "windlass.formats"
"""The entry point group of the built-in plugins that have a format.

Importing all plugins would take a quarter of an apply.
"""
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
    """The arguments for `apply_manifests` or `delete_manifests`.

    `namespace` replaces the context's, unless it is ''.
    """

    files: Mapping[str, bytes]
    apply_set: ApplySet | None
    namespace: str = ""
    needs_apply_set: str = ""
    """The option or format that relies on `apply_set`, for an error message, or ''."""
    rolls_back_on_failure: bool = False


def submission_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add the options that `read_submission` reads.

    They are `-O`, `--applyset`, `--delete-data`, `--take-over` and `--plugins-dir`.
    """

    @wraps(command)
    def run(*, options: Sequence[str], applyset: str, delete_data: bool, take_over: bool, **arguments: Any) -> None:  # noqa: ARG001
        command(**arguments)

    for option in reversed(_OPTIONS):
        run = option(run)
    return plugins_dir_option(run)


def read_submission(  # noqa: PLR0913 - each by keyword
    paths: Sequence[str],
    *,
    recursive: bool = False,
    namespace: str = "",
    prune: bool = False,
    is_deletion: bool = False,
    connection: Connection | None = None,
    may_write: bool = False,
    cleanup: ExitStack | None = None,
) -> Submission:
    """Read the files of `-f`, and convert them if a manifest format claims them. Raises WindlassError.

    The command needs `submission_options` and `--data-dir`. The other arguments are those of a `FormatRequest`.
    """
    from windlass.client.manifests import ApplySet  # noqa: PLC0415 - imports the client

    given = click.get_current_context().params
    if given["delete_data"] and not (prune or is_deletion):
        raise click.UsageError("--delete-data needs --prune")
    requested = ApplySet(
        given["applyset"],
        prune,
        prune and given["delete_data"],
        take_over=given["take_over"],
        is_named=bool(given["applyset"]),
    )
    request = FormatRequest(
        {},
        namespace,
        parse_options(given["options"]),
        is_local=True,
        is_deletion=is_deletion,
        may_write=may_write,
        report=partial(report, err=True),
        apply_set=requested,
        cleanup=cleanup,
    )
    with seldom_collecting():  # most of its work is importing
        files, conversion = _convert(paths, request, connection, recursive=recursive)
    name = given["applyset"] or conversion.apply_set or _name_of_paths(paths, recursive=recursive)
    apply_set = replace(requested, name=name, origin=conversion.origin)
    needs = _reason_for_apply_set(given | {"prune": prune}, conversion)
    if is_deletion and conversion.apply_set:
        whole_set = replace(apply_set, prune=True, delete_data=given["delete_data"])
        return Submission({}, whole_set, conversion.namespace, needs)
    if (prune or apply_set.take_over) and not name:
        raise click.UsageError("a pipe cannot be recognized the next time; name its objects with --applyset NAME")
    selected = replace(apply_set, selector=conversion.prune_selector) if name else None
    return Submission(files, selected, conversion.namespace, needs, conversion.rolls_back_on_failure)


def _reason_for_apply_set(given: Mapping[str, Any], conversion: Conversion) -> str:
    names = ("prune", "applyset", "take-over", "delete-data", "only-created")
    options = (f"--{name}" for name in names if given.get(name.replace("-", "_")))
    return next(options, "the format of these files" if conversion.apply_set or conversion.origin else "")


def _convert(
    paths: Sequence[str], request: FormatRequest, connection: Connection | None, *, recursive: bool
) -> tuple[Mapping[str, bytes], Conversion]:
    """Return the manifests by file name, and the conversion that produced them. It is empty if there was none."""
    formats = cache(_load_formats)
    files: dict[str, bytes] = {}
    for path in dict.fromkeys(paths):
        if isinstance(path, Kustomization):
            return decrypt_files(read_as_stored(paths), names_only=request.is_deletion), Conversion(())
        is_directory = path != "-" and os.path.isdir(path)  # noqa: PTH112 - Path.is_dir raises if a parent is unreadable
        found = _read_directory(path, formats, recursive=recursive) if is_directory else read_as_stored([path])
        add_files(files, found)
    files = decrypt_files(files, names_only=request.is_deletion)
    name = None if _are_manifests(files) and not request.options else formats().choose(files, request.options)
    if name is None:
        return files, Conversion(())
    request = replace(request, files=files)
    if connection is None:
        import asyncio  # noqa: PLC0415 - `windlass get` imports this module, and needs no event loop

        converted, conversion = asyncio.run(formats().convert(name, request))
    else:
        # A third party's format may rely on an `HttpTransport`.
        run = connection.run if has_third_parties(_plugins_config().directories) else connection.run_light
        converted, conversion = run(lambda client: formats().convert(name, replace(request, client=client)))
    for warning in conversion.warnings:
        _warn(warning)
    # Ciphertext may have come from a variable.
    return decrypt_files(converted, names_only=request.is_deletion), conversion


def _are_manifests(files: Mapping[str, bytes]) -> bool:
    return all(is_manifest(content) or not content.strip() for content in files.values())


def _warn(message: str) -> None:
    report(f"warning: {message}", err=True)


def _name_of_paths(paths: Sequence[str], *, recursive: bool) -> str:
    """Return the name of the ApplySet of these paths, or '' if one is a stream. Many projects have an `app.yaml`."""
    import hashlib  # noqa: PLC0415 - `get` imports this module

    absolute = sorted({os.path.abspath(path) for path in paths})  # noqa: PTH100 - a link such as `current` keeps its name
    is_stream = "-" in paths or any(_STREAM.match(path) or Path(path).is_fifo() for path in absolute)
    if is_stream:
        return ""
    scopes = [f"{path}/**" if recursive and Path(path).is_dir() else path for path in absolute]
    digest = hashlib.sha256(os.fsencode("\0".join(scopes))).hexdigest()[:16]
    words = re.findall(r"[a-z0-9]+", Path(absolute[0]).stem.lower()[:40])
    return "-".join([*words, digest])


def _plugins_config() -> PluginsConfig:
    return load_config(recall_plugins(click.get_current_context().params["data_dir"])).plugins


def _load_formats() -> Formats:
    config = _plugins_config()
    selects_plugins = config.blocked or config.disabled or config.built_in is not None
    if not selects_plugins and not has_third_parties(config.directories):
        with suppress(ImportError):  # the plugin manager reports a damaged installation
            return Formats(_built_in_formats(), cache(_warn))
    return _formats_of_plugins(config)


def _built_in_formats() -> dict[str, ManifestFormat]:
    """Build the formats without the plugin manager, whose logs and metrics take a tenth of a redeployment to import."""
    plugins = map(import_module, own_entry_points(BUILT_IN_FORMATS).values())
    registrations = chain.from_iterable(plugin.register_manifest_formats() for plugin in plugins)
    return {registration.name: registration.build({}) for registration in registrations}


def _formats_of_plugins(config: PluginsConfig) -> Formats:
    from importlib import metadata  # noqa: PLC0415 - manifests need no plugin

    from windlass.plugin import hookspecs  # noqa: PLC0415
    from windlass.plugin.loading.manager import PluginManager  # noqa: PLC0415

    plugins = PluginManager(config)
    own = metadata.distribution(OWN_DISTRIBUTION).entry_points
    # A third party's format may depend on any other plugin.
    plugins.load(None if has_third_parties(plugins.config.directories) else own.select(group=BUILT_IN_FORMATS))
    with named_failure("building a manifest format"):
        return Formats(plugins.build_all(hookspecs.register_manifest_formats, {}), cache(_warn))


def _read_directory(path: str, formats: Callable[[], Formats], *, recursive: bool) -> Mapping[str, bytes]:
    """Return a directory's manifests, or the files that a format chooses.

    Others, such as `package.json`, are not input.
    """
    directory = Path(path)
    is_complete = True
    try:
        listed = read_path(path, recursive=recursive)
    except FilesTooLargeError:  # the large file may be data beside a Compose file
        listed = read_heads(path, recursive=recursive)
        is_complete = False
    manifests = [name for name, content in listed.items() if is_manifest(content)]
    if manifests and (_are_manifests(listed) or not formats().claims(listed)):
        # The built-in formats' files are YAML, so only a third party's can have been overlooked.
        with suppress(WindlassError):
            if has_third_parties(_plugins_config().directories):
                for skipped in _format_files(directory, formats(), recursive=recursive):
                    _warn(f"{skipped} is skipped; submit it with a separate command")
        return listed if is_complete else read_as_stored([path], recursive=recursive)
    if chosen := _chosen_files(directory, formats()):
        report(f"using {', '.join(chosen)}", err=True)
        for skipped in manifests:
            _warn(f"{skipped} is skipped; submit manifests with a separate command")
        return read_as_stored(chosen)
    # Files that only happen to share a directory must not be merged.
    claimed = chain(*formats().claims(listed).values(), _format_files(directory, formats(), recursive=recursive))
    if first := next(claimed, None):
        raise ConfigError(f"{first} is not a manifest; submit it separately, with `-f {first}`")
    return listed if listed and is_complete else read_as_stored([path], recursive=recursive)


def _chosen_files(directory: Path, formats: Formats) -> list[str]:
    """Return the files that one format has in a directory. Raises ConfigError if formats have different ones."""
    found = formats.files_in(directory)
    if len({frozenset(files) for files in found.values()}) > 1:
        choices = " or ".join(f"`-f {' -f '.join(files)}` ({name})" for name, files in found.items())
        raise ConfigError(f"{directory}: the directory has files of several formats; choose {choices}")
    return next(iter(found.values()), [])


def _format_files(directory: Path, formats: Formats, *, recursive: bool) -> Iterator[str]:
    """Yield the files that any format has in a directory, and with `recursive` below it."""
    for folder in (directory, *(subdirectories(directory) if recursive else ())):
        yield from (file for file in chain(*formats.files_in(folder).values()) if Path(file).is_file())
