"""Connect `windlass plugins` to the cluster manager, which installs plugins on every machine. Core cannot import it."""

from collections.abc import Sequence
from importlib import metadata
from pathlib import Path
from typing import Any

import click

from windlass.cli.local.datadir import DataDir, default_data_dir
from windlass.cli.plugin_commands import CLUSTER_MANAGER
from windlass.config import load_config
from windlass.errors import PluginError
from windlass.version import OWN_DISTRIBUTION, is_core_alone, needs_full_install

GROUP = "windlass.cluster_plugins"
option = click.option(
    "--cluster",
    is_flag=True,
    expose_value=False,
    help="Change every machine of the cluster instead. `--cluster --help` lists the options for that.",
)


def _provider() -> Any:
    """Return the module that the entry point names, or None if its plugin is blocked."""
    found = metadata.distribution(OWN_DISTRIBUTION).entry_points.select(group=GROUP)
    return None if CLUSTER_MANAGER in load_config(None).plugins.blocked else next((e.load() for e in found), None)


class Command(click.Command):
    """With `--cluster`, the provider's command of the same name runs instead."""

    def make_context(
        self, info_name: str | None, args: list[str], parent: click.Context | None = None, **extra: Any
    ) -> click.Context:
        """Parse the arguments as those of the command that will run."""
        if "--cluster" not in args:
            return super().make_context(info_name, args, parent, **extra)
        if is_core_alone():
            raise PluginError(needs_full_install("--cluster"))
        provider = _provider()
        if provider is None:
            raise PluginError(f"--cluster needs the plugin {CLUSTER_MANAGER}; remove it from `blocked` in [plugins]")
        command: click.Command = provider.command(self.name)
        others = [argument for argument in args if argument != "--cluster"]
        return command.make_context(f"{info_name} --cluster", others, parent, **extra)


def add_to_inventory(
    inventory: list[dict[str, Any]], data_dir: DataDir, kubeconfig: Path | None
) -> tuple[list[str], list[str]]:
    """Add the cluster's plugins to an inventory. Return the lines and the warnings that describe them."""
    provider = _provider()
    return provider.add_to_inventory(inventory, data_dir, kubeconfig) if provider else ([], [])


def check_local(action: str, arguments: Sequence[str], data_dir: DataDir | None = None) -> None:
    """Raise PluginError if a local `install` or `uninstall` names a plugin that this machine has from its cluster."""
    if provider := _provider():
        provider.check_local(action, arguments, data_dir or DataDir(Path(default_data_dir())))
