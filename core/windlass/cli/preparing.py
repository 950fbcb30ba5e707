"""Calls the plugins' preparers before objects are applied.

Loading the plugins would take a quarter of an apply. So that is done only for custom resources, and only if a
third-party plugin is installed.
"""

import json
from collections.abc import Callable, Iterable, Mapping
from functools import cache, partial
from typing import TYPE_CHECKING

from windlass.apimachinery.types import ObjView
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.recall import recall_plugins
from windlass.cli.manifest_files import parse_files
from windlass.cli.plugin_commands import has_third_parties
from windlass.cli.terminal import report
from windlass.cli.toolkit.sending import Sender
from windlass.client.manifests import ApplySet, ReleaseOptions, apply_manifests, raise_for_failures
from windlass.config import load_config
from windlass.plugin.converting import custom_groups_in, is_custom_group, named_failure

if TYPE_CHECKING:
    from windlass.cli.connection import Connection
    from windlass.cli.submission import Submission
    from windlass.client.client import Client
    from windlass.plugin.interfaces.preparer import Preparer

Builders = Mapping[str, Callable[[], "Preparer"]]
"""By `KIND.GROUP`."""


async def prepare_objects(client: Client, objects: Iterable[ObjView], data_dir: DataDir) -> None:
    """Call the preparers of objects that a command is about to apply. Raises WindlassError.

    The objects must name their namespaces, which must exist.
    """
    custom = [obj for obj in objects if is_custom_group(_group_of(obj))]
    if custom:
        await _prepare(client, custom, _find_preparers(data_dir))


def prepare_submission(
    connection: Connection,
    submission: Submission,
    data_dir: DataDir,
    *,
    namespace: str,
    force: bool,
    field_manager: str,
) -> None:
    """Call the preparers of a submission, unless its dry run fails. The apply then reports that failure."""
    preparers = _find_preparers(data_dir)
    if custom_groups_in(submission.files).isdisjoint(name.partition(".")[2] for name in preparers):
        return

    async def prepare(client: Client) -> None:
        sender = Sender(submission, namespace, connection.kubeconfig.namespace, dry_run=True)
        results = await sender.apply(client, force=force, field_manager=field_manager, include_object=True)
        if any(result.error for result in results):
            return
        objects = [result.object for result in results if result.object and _kind_of(result.object) in preparers]
        new = {result.name for result in results if result.kind == "Namespace" and result.action == "created"}
        needed = new & {obj["metadata"].get("namespace") for obj in objects}
        if needed:
            await _create_namespaces(
                client, submission, needed, namespace or submission.namespace or connection.kubeconfig.namespace
            )
        await _prepare(client, objects, preparers)

    connection.run(prepare)


async def _create_namespaces(client: Client, submission: Submission, names: set[str], default_namespace: str) -> None:
    """Apply some of the submission's Namespaces as members of its ApplySet, so that they are deleted with it."""
    objects = (manifest.obj for manifest in parse_files(submission.files))
    namespaces = [obj for obj in objects if obj["kind"] == "Namespace" and obj["metadata"]["name"] in names]
    whole = submission.apply_set
    results = await apply_manifests(
        client,
        json.dumps(namespaces),
        default_namespace=default_namespace,
        apply_set=whole and ApplySet(whole.name, origin=whole.origin),
        release=ReleaseOptions(skips_history=True),
    )
    raise_for_failures(results)
    for result in results:
        report(f"{result.label} {result.action}", err=True)


async def _prepare(client: Client, objects: Iterable[ObjView], preparers: Builders) -> None:
    for obj in objects:
        build = preparers.get(_kind_of(obj))
        if build:
            with named_failure(f"preparing {obj['kind']} {obj['metadata']['name']}"):
                await build().prepare(client, obj, partial(report, err=True))


def _find_preparers(data_dir: DataDir) -> Builders:
    config = load_config(recall_plugins(data_dir)).plugins
    if not has_third_parties(config.directories):
        return {}
    from windlass.plugin.hookspecs import register_preparers  # noqa: PLC0415 - see above
    from windlass.plugin.loading.manager import PluginManager  # noqa: PLC0415

    plugins = PluginManager(config)
    plugins.load()
    found = plugins.drivers(register_preparers)
    return {name: cache(partial(plugins.build, register_preparers, owned, {})) for name, owned in found.items()}


def _group_of(obj: ObjView) -> str:
    return str(obj["apiVersion"]).rpartition("/")[0]


def _kind_of(obj: ObjView) -> str:
    return f"{obj['kind']}.{_group_of(obj)}"
