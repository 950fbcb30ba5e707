"""Lets a command wait for an object with the functions that wait for applied manifests."""

from windlass.cli.toolkit.scope import Scope
from windlass.cli.toolkit.targets import Target
from windlass.client.manifests import ObjectResult


def result_of(scope: Scope, target: Target, uid: str, action: str) -> ObjectResult:
    """Describe an object as if a manifest had listed it."""
    resource = target.kind.resource
    return ObjectResult(
        resource=resource,
        kind=target.kind.kind,
        namespace=scope.of(target).namespace if resource.namespaced else "",
        name=target.name,
        uid=uid,
        action=action,
        location="",
        warnings=(),
        error=None,
    )
