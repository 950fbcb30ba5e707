"""Calls other plugins for a project that has their keys. Only then does a command load them."""

from collections.abc import Sequence
from itertools import chain

import click

from windlass import Obj
from windlass.commands import DataDir, load_plugins, prepare_objects
from windlass.plugin.formats import FormatRequest
from windlass.plugin.interfaces.compose_keys import ComposeKey
from windlass_compose.hooks import Hooks


def find_keys(request: FormatRequest) -> list[ComposeKey]:
    """Return the keys that plugins add to `x-windlass`."""
    data_dir = _data_dir() if request.is_local else None
    if data_dir:
        load_plugins(data_dir)
    return list(chain.from_iterable(Hooks.relay.register_compose_keys())) if Hooks.relay else []


async def prepare(request: FormatRequest, manifests: Sequence[Obj]) -> None:
    """Call the preparers of manifests that will be applied. Raises WindlassError."""
    data_dir = _data_dir()
    if request.may_write and request.client and data_dir:
        await prepare_objects(request.client, manifests, data_dir)


def _data_dir() -> DataDir | None:
    """Return the data directory of the running command, or None outside a command."""
    context = click.get_current_context(silent=True)
    while context and "data_dir" not in context.params:
        context = context.parent
    return context.params["data_dir"] if context else None
