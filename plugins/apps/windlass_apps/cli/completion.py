"""Shell completion of kinds, objects, namespaces and containers."""

import click


def complete_namespaces(_ctx: click.Context, _param: click.Parameter, _incomplete: str) -> list[str]:
    """Complete the name of a namespace."""
    return []


def complete_targets(_ctx: click.Context, _param: click.Parameter, _incomplete: str) -> list[str]:
    """Complete `KIND`, `KIND NAME` and `KIND/NAME`."""
    return []
