"""Runs a command's action on each of the objects that its arguments and selectors choose."""

from collections.abc import Callable, Iterable, Sequence

import click

from windlass import Obj, WindlassError
from windlass.cli.manifest_files import decrypt_files, parse_files, read_as_stored
from windlass.cli.toolkit.command import given_namespace, report
from windlass.cli.toolkit.scope import Scope
from windlass.cli.toolkit.targets import Target, parse_targets
from windlass.errors import BadRequestError


def select(scope: Scope, arguments: Sequence[str], *selectors: str, paths: Sequence[str] = ()) -> list[Target]:
    """Parse the arguments or read the `paths` of `-f`, and reject names together with a selector or with `-A`."""
    if paths and arguments:
        raise click.UsageError("give either names or files, but not both")
    targets = _listed_in(scope, paths) if paths else parse_targets(scope.kinds, arguments)
    named = [target for target in targets if target.name]
    if named and any(selectors):
        raise click.UsageError("give either names or a selector, but not both")
    if not scope.namespace and any(target.kind.resource.namespaced for target in named):
        raise click.UsageError("an object cannot be found by name in all namespaces; use -n instead of -A")
    return targets


def _listed_in(scope: Scope, paths: Sequence[str]) -> list[Target]:
    """Return the objects that manifest files list."""
    recursive = click.get_current_context().params["recursive"]
    try:
        manifests = parse_files(decrypt_files(read_as_stored(paths, recursive=recursive), names_only=True))
    except BadRequestError as error:
        error.hint = (
            "this takes only manifests; `windlass apply -f FILE --print` converts a Compose file or another format"
        )
        raise
    targets = []
    for manifest in manifests:
        kind = scope.kinds.of_type(manifest.api_version, manifest.kind)
        namespace = manifest.namespace_in(given_namespace()) if kind.resource.namespaced else ""
        targets.append(Target(kind, manifest.name, namespace))
    if not targets:
        raise WindlassError(f"{', '.join(paths)}: no objects found")
    return list(dict.fromkeys(targets))


def fetch(scope: Scope, target: Target, selector: str = "", field_selector: str = "") -> list[Obj]:
    """Return the named object, or the selected objects of the target's kind."""
    resource = target.kind.resource
    if target.name:
        return [scope.of(target).get(resource, target.name)]
    return scope.items(resource, selector, field_selector)


def select_named(
    scope: Scope, arguments: Sequence[str], *selectors: str, everything: bool, paths: Sequence[str] = ()
) -> list[Target]:
    """Return the objects to change. A kind alone selects all of its objects only if `everything` is set."""
    named = []
    for target in select(scope, arguments, *selectors, paths=paths):
        if target.name:
            named.append(target)
        elif any(selectors) or everything:
            found = [obj["metadata"] for obj in fetch(scope, target, *selectors)]
            named += [Target(target.kind, metadata["name"], metadata.get("namespace", "")) for metadata in found]
        else:
            raise click.UsageError(f"name the {target.kind.resource.plural}, or select them with -l or --all")
    if not named:
        report_empty(scope)
    return named


def try_each[T](items: Iterable[T], action: Callable[[T], object]) -> bool:
    """Call `action` for every item and report its errors. Return whether there were none."""
    succeeded = True
    for item in items:
        try:
            action(item)
        except WindlassError as error:
            report(error)
            succeeded = False
    return succeeded


def report_empty(scope: Scope, *, namespaced: bool = True) -> None:
    """Report that nothing was selected. As in kubectl, that is not an error."""
    where = f" in {scope.namespace} namespace." if scope.namespace and namespaced else ""
    click.echo(f"No resources found{where}", err=True)
