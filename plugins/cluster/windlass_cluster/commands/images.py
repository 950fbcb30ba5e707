"""`windlass images import|list`: saved images on the nodes, without a registry."""

import json
import ssl
import sys
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from urllib.parse import quote

import click

from windlass.cli.alignment import align_rows
from windlass.cli.connection import Connection, connect, kubeconfig_options
from windlass.cli.local.api import admin_context, fetch
from windlass.cli.local.datadir import DataDir
from windlass.cli.options import data_dir_option
from windlass.errors import ConfigError, NotFoundError, WindlassError
from windlass_cluster.api import error_message
from windlass_cluster.cluster import Cluster
from windlass_cluster.commands import images_group
from windlass_cluster.images.copies import no_copy_warning, read_copies
from windlass_cluster.images.platforms import choose_targets
from windlass_cluster.images.upload import ImagesError, images_path, send_archive

CONCURRENT_UPLOADS = 4
"""All uploads pass through the API server."""
PUSHED_PATH = "/apis/images.windlass.dev/v1/namespaces/{}/pushedimages"
AS_TABLE = {"Accept": "application/json;as=Table;v=v1;g=meta.k8s.io"}
UNITS = ("B", "kB", "MB", "GB", "TB")

node_option = click.option(
    "--node",
    "nodes",
    multiple=True,
    metavar="NAME",
    help="Limit the command to this node. Repeatable.  [default: all nodes]",
)


def _connect(data_dir: DataDir) -> tuple[str, ssl.SSLContext]:
    cluster = Cluster.load(data_dir)
    if cluster is None:
        raise ConfigError(
            f"no cluster in {data_dir.root}; start one with `windlass up`, or use pushed images: "
            "`windlass images push`, `windlass images list --pushed`"
        )
    return cluster.server, admin_context(data_dir)


def _chosen_nodes(server: str, context: ssl.SSLContext, nodes: Sequence[str]) -> dict[str, str]:
    """Return the architectures of the requested nodes, or of all. Raises ImagesError for an unknown node, or none."""
    code, body = fetch(server, "/api/v1/nodes", context, timeout=30)
    if code != 200:
        raise ImagesError(f"cannot list the nodes: {error_message(code, body)}")
    known = {
        item["metadata"]["name"]: item.get("status", {}).get("nodeInfo", {}).get("architecture", "")
        for item in json.loads(body)["items"]
    }
    missing = [name for name in nodes if name not in known]
    if missing:
        raise ImagesError(f'node "{missing[0]}" not found; available nodes: {", ".join(known) or "none"}')
    if not known:
        raise ImagesError("the cluster has no nodes")
    return {name: known[name] for name in nodes} or known


@click.command("import")
@click.argument("archive", type=click.Path(path_type=Path, exists=True, dir_okay=False, readable=True))
@node_option
@data_dir_option
def import_archive(archive: Path, nodes: Sequence[str], data_dir: DataDir) -> None:
    """Import an archive from `docker save`, or an OCI archive, on every node. Exits with 1 if a node fails.

    The images stay until `images delete --imported`. Without --node, the cluster keeps a copy for the nodes that are
    off or join later, and a node gets only the images for its architecture.

    Prints the names under which pods can use the images. An OCI archive that has a tag but no repository, such as
    `v1.0`, is named `import-ID:v1.0`. To choose the name, give one when saving: `oci-archive:app.tar:app:v1.0`.
    """
    server, context = _connect(data_dir)
    architectures = _chosen_nodes(server, context, nodes)
    targets = choose_targets(archive, architectures)
    for warning in targets.warnings:
        click.echo(f"warning: {warning}", err=True)
    if nodes:
        failed = _send_to_nodes(server, context, archive, list(architectures))
        sys.exit(1 if failed else 0)
    # First, because a node notes which copy the cluster has when an archive arrives.
    problem = store_in_cluster(archive, data_dir)
    chosen = [*targets.matching, *targets.doubtful]
    for node, architecture in architectures.items():
        if node not in chosen:
            click.echo(f"{node}: skipped, because the archive has no image for linux/{architecture}", err=True)
    failed = _send_to_nodes(server, context, archive, chosen) if chosen else []
    is_on_a_node = len(failed) < len(chosen)
    if problem and (is_on_a_node or not chosen):
        click.echo(no_copy_warning(problem), err=True)
    if failed and not problem and targets.matching:
        click.echo("a node that has failed fetches the cluster's copy as soon as it can", err=True)
    is_lost = bool(problem) and not is_on_a_node
    sys.exit(1 if is_lost or (failed and targets.matching) else 0)


def store_in_cluster(archive: Path, data_dir: DataDir) -> str:
    """Run `images push --imported`, which belongs to an add-on. Return why the cluster has no copy, or ''."""
    ctx = click.get_current_context()
    try:
        push = images_group.images.get_command(ctx, "push")  # it raises if the configuration blocks the command
        if push is None or all(parameter.name != "imported" for parameter in push.params):
            return "the plugin windlass-images is not loaded"
        ctx.invoke(push, source=str(archive), imported=True, data_dir=data_dir, kubeconfig=data_dir.kubeconfig("admin"))
    except WindlassError as error:
        return str(error)
    return ""


def store_or_warn(archive: Path, data_dir: DataDir) -> None:
    """Give the cluster a copy of an archive's images, or print why it has none."""
    if problem := store_in_cluster(archive, data_dir):
        click.echo(no_copy_warning(problem), err=True)


def _send_to_nodes(server: str, context: ssl.SSLContext, archive: Path, chosen: Sequence[str]) -> list[str]:
    """Print each node's result, and return the nodes that have failed."""

    def send(node: str) -> str | ImagesError:
        try:
            return ", ".join(send_archive(server, context, node, archive))
        except ImagesError as error:
            return error

    click.echo(f"sending {human_size(archive.stat().st_size)} to {', '.join(chosen)}", err=True)
    failed = []
    with ThreadPoolExecutor(CONCURRENT_UPLOADS) as pool:
        for node, outcome in zip(chosen, pool.map(send, chosen), strict=True):
            if isinstance(outcome, ImagesError):
                failed.append(node)
            click.echo(f"{node}: {outcome}", err=isinstance(outcome, ImagesError))
    return failed


def human_size(size: int) -> str:
    """Return a size in powers of 1000, such as 1.5MB."""
    value = float(size)
    for unit in UNITS[:-1]:
        if round(value) < 1000:  # three digits would show 999.6 as 1e+03
            return f"{value:.3g}{unit}"
        value /= 1000
    return f"{value:.3g}{UNITS[-1]}"


def rows_of(node: str, items: Sequence[dict[str, Any]]) -> list[tuple[str, str, str, str]]:
    """Return one row per name of each image."""
    return [
        (node, name, str(item["id"]).removeprefix("sha256:")[:12], human_size(item["sizeBytes"]))
        for item in items
        for name in item["names"] or ["<none>"]
    ]


@click.command("list")
@node_option
@click.option("--pushed", is_flag=True, help="List the images that were pushed to a namespace instead.")
@click.option("--imported", is_flag=True, help="List the imported images, with the cluster's copies.")
@click.option("-n", "--namespace", default="", help="Namespace. Implies --pushed.  [default: the context's]")
@kubeconfig_options
@data_dir_option
def list_images(
    nodes: Sequence[str], data_dir: DataDir, *, pushed: bool, imported: bool, namespace: str, **access: Any
) -> None:
    """List the images on every node of the local cluster. Exits with 1 if a node does not respond."""
    if pushed or namespace or any(access.values()):
        if nodes or imported:
            option = "--node" if nodes else "--imported"
            raise click.UsageError(f"{option} cannot be combined with the options for pushed images")
        _list_pushed(connect(data_dir, **access), namespace)
        return
    server, context = _connect(data_dir)
    listings = {}
    failed = False
    for node in _chosen_nodes(server, context, nodes):
        code, body = fetch(server, images_path(node), context, timeout=30)
        if code != 200:
            failed = True
            click.echo(f"{node}: {error_message(code, body)}", err=True)
            continue
        listings[node] = json.loads(body)
    if imported:
        _list_imported(server, context, listings)
    else:
        rows = [row for node, listing in listings.items() for row in rows_of(node, listing["items"])]
        _print_rows([("NODE", "IMAGE", "ID", "SIZE"), *rows])
    sys.exit(1 if failed else 0)


def _list_imported(server: str, context: ssl.SSLContext, listings: Mapping[str, Any]) -> None:
    copies = read_copies(server, context)
    holders: dict[str, list[str]] = {name: [] for name in copies}
    for node, listing in listings.items():
        for name in listing.get("imported", ()):
            holders.setdefault(name, []).append(node)
    rows = [("IMAGE", "CLUSTER COPY", "SIZE", "NODES")]
    for name, nodes in sorted(holders.items()):
        stored = copies.get(name)
        platforms = ",".join(sorted(stored["digests"])) if stored else "<none>"
        size = human_size(stored["sizeBytes"]) if stored else "<none>"
        rows.append((name, platforms, size, ",".join(nodes) or "<none>"))
    _print_rows(rows)


def _list_pushed(connection: Connection, namespace: str) -> None:
    namespace = namespace or connection.kubeconfig.namespace or "default"
    try:
        table = connection.get(PUSHED_PATH.format(quote(namespace, safe="")), headers=AS_TABLE)
    except NotFoundError:
        raise NotFoundError(
            "the cluster has no pushed images, because its plugin windlass-images is not loaded"
        ) from None
    # The first column is the name of the object, which no command for images takes.
    header = [column["name"].upper() for column in table["columnDefinitions"][1:]]
    rows = [[cell or "<none>" for cell in row["cells"][1:]] for row in table.get("rows") or ()]
    _print_rows([header, *sorted(rows)])


def _print_rows(rows: Sequence[Sequence[str]]) -> None:
    for line in align_rows(rows, gap=2):
        click.echo(line)
