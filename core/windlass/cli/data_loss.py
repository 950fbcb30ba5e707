"""Asks before `windlass delete` deletes the data of claims that the user has not named."""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress

import click

from windlass import ForbiddenError, NotFoundError, Obj, Resource
from windlass.apimachinery.meta import key_of
from windlass.apis.resources import NAMESPACES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES
from windlass.cli.manifest_files import parse_files
from windlass.cli.questions import confirm
from windlass.cli.toolkit.scope import Scope
from windlass.errors import BadRequestError

Deleted = tuple[Resource, str, str]
"""The resource, namespace and name of an object."""


def may_take_claims(files: Mapping[str, bytes]) -> bool:
    """Return whether files may list a claim or a namespace."""
    try:
        return any(manifest.kind in ("Namespace", "PersistentVolumeClaim") for manifest in parse_files(files))
    except BadRequestError:  # the server converts them, or reports the mistake
        return True


def confirm_loss(scope: Scope, objects: Iterable[Deleted]) -> None:
    """Name the claims whose data would be deleted with the objects, if any. Raises `click.Abort`."""
    names = {key_of(claim) for claim in _claims(scope, objects) if _loses_data(scope, claim)}
    if names:
        details = "\n  ".join(["warning: this deletes the data of these claims:", *sorted(names)])
        click.echo(details, err=True)
        confirm("Delete it?", details=details)


def _claims(scope: Scope, objects: Iterable[Deleted]) -> Iterator[Obj]:
    for resource, namespace, name in objects:
        with suppress(NotFoundError, ForbiddenError):
            if resource.qualified == NAMESPACES.qualified:
                yield from scope.within(name).items(PERSISTENTVOLUMECLAIMS)
            elif resource.qualified == PERSISTENTVOLUMECLAIMS.qualified:
                yield scope.within(namespace).get(PERSISTENTVOLUMECLAIMS, name)


def _loses_data(scope: Scope, claim: Obj) -> bool:
    if not claim["spec"].get("volumeName"):
        return False
    try:
        volume = scope.within("").get(PERSISTENTVOLUMES, claim["spec"]["volumeName"])
    except NotFoundError:
        return False
    except ForbiddenError:  # only administrators may read volumes, and Delete is the default
        return True
    return bool(volume["spec"].get("persistentVolumeReclaimPolicy") == "Delete")
