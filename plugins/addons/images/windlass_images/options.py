"""How the subcommands of `windlass images` choose a namespace and a name."""

import click

from windlass import ConfigError
from windlass.commands import Connection
from windlass_images.pushing import parse_reference
from windlass_images.references import REGISTRY, PushedReference

namespace_option = click.option("-n", "--namespace", default="", help="Namespace.  [default: the context's]")


def reference_for(name: str, namespace: str, connection: Connection) -> PushedReference:
    """Return the reference for a short name, or for a full one, whose namespace `-n` must not contradict."""
    if name.startswith(f"{REGISTRY}/"):
        own_namespace, _, name = name.removeprefix(f"{REGISTRY}/").partition("/")
        if namespace not in ("", own_namespace):
            raise ConfigError(f"the image is in the namespace {own_namespace}, but -n is {namespace}")
        namespace = own_namespace
    return parse_reference(namespace or connection.kubeconfig.namespace or "default", name)
