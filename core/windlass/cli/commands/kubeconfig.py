"""`windlass kubeconfig`."""

import os
import socket
import stat
from pathlib import Path

import click

from windlass.cli.connection import kubeconfig_variable
from windlass.cli.local.datadir import DataDir
from windlass.cli.options import data_dir_option
from windlass.cli.sudo import as_owner_of, home_directory
from windlass.config.text import read_text
from windlass.errors import ConfigError


@click.command()
@click.option("--merge", is_flag=True, help="Add a context for this cluster to $KUBECONFIG or ~/.kube/config.")
@click.option("--use", is_flag=True, help="With --merge, also make it the current context.")
@data_dir_option
def kubeconfig(data_dir: DataDir, *, merge: bool, use: bool) -> None:
    """Print the path of the administrator's kubeconfig, or merge it into yours."""
    if use and not merge:
        raise click.UsageError("--use requires --merge")
    path = data_dir.kubeconfig("admin")
    if not os.access(path, os.F_OK):
        hint = "" if os.geteuid() == 0 else ", or use sudo if root started it"
        raise ConfigError(f"no cluster in {data_dir.root}; start one with `windlass up`{hint}")
    if merge:
        _merge(path, f"{socket.gethostname()}:{data_dir.root}", use=use)
    else:
        click.echo(path)


def _merge(path: Path, origin: str, *, use: bool) -> None:
    from windlass.cli.kubeconfig_merge import merge_kubeconfig  # noqa: PLC0415 - printing the path needs no aiohttp
    from windlass.client.kubeconfig import parse_kubeconfig  # noqa: PLC0415

    # `windlass up` suggests pointing KUBECONFIG at the cluster's own file, which is never the one to merge into.
    files = [file for file in kubeconfig_variable() if file.resolve() != path.resolve()]
    files = files or [home_directory() / ".kube/config"]
    existing = [file for file in files if os.access(file, os.F_OK)]
    target = existing[0] if existing else files[-1]  # as kubectl chooses
    source, *others = (parse_kubeconfig(read_text(file, "kubeconfig"), file) for file in (path, *existing[1:]))
    try:
        with as_owner_of(target):
            merged = merge_kubeconfig(source, origin, target, others=others, use=use)
            mode = target.stat().st_mode
    except OSError as error:
        raise ConfigError(f"cannot update {target}: {error.strerror}; the file was not changed") from error
    click.echo(f'context "{merged.context}" {"written to" if merged.changed else "is up to date in"} {target}')
    if merged.is_current:
        click.echo("it is the current context")
    else:
        click.echo(f"the current context is unchanged; to switch, run `kubectl config use-context {merged.context}`")
    if mode & (stat.S_IRGRP | stat.S_IROTH):
        click.echo(f"warning: other users can read the administrator's key; run `chmod 600 {target}`", err=True)
