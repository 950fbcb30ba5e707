"""`windlass explain pod`: why a pod is on its node, or why it is pending."""

import json
from typing import TYPE_CHECKING, Any

import click

from windlass.commands import PluginManager, plugin_options
from windlass.plugin import hookspecs
from windlass_scheduler.framework.config import PLUGIN

if TYPE_CHECKING:
    from windlass.client import Client
    from windlass_scheduler.framework.explain.explanation import Explanation, NodeResult

DEFAULT_NODE_LIMIT = 20


@click.group()
def explain() -> None:
    """Explain scheduling decisions."""


@explain.command()
@click.argument("name")
@click.option("-n", "--namespace", default="default", show_default=True)
@click.option("-o", "--output", type=click.Choice(["text", "json"]), default="text", show_default=True)
@click.option("--all", "everything", is_flag=True, help=f"Show all nodes, not the first {DEFAULT_NODE_LIMIT}.")
@plugin_options(PLUGIN)
async def pod(
    name: str, namespace: str, output: str, *, everything: bool, client: Client, plugins: PluginManager
) -> None:
    """Show the nodes that a pod fits, their scores, and why the other nodes are rejected.

    Nothing in the cluster is changed. The scheduler plugins are configured by --config, or else as in the cluster on
    this machine.
    """
    explanation = await _explain((namespace, name), client, plugins)
    if output == "json":
        click.echo(json.dumps({"namespace": namespace, "name": name, **explanation.as_dict()}, indent=2))
        return
    for line in as_text(f"{namespace}/{name}", explanation, None if everything else DEFAULT_NODE_LIMIT):
        click.echo(line)


async def _explain(key: tuple[str, str], client: Client, plugins: PluginManager) -> Explanation:
    # Imported late, so that `windlass --help` and other processes do not load NumPy and aiohttp.
    from windlass.clock import SystemClock  # noqa: PLC0415
    from windlass_scheduler.framework.explain.explanation import explain_pod  # noqa: PLC0415

    registrations = [owned.value for owned in plugins.drivers(hookspecs.register_scheduler_plugins).values()]
    config = plugins.section(PLUGIN)
    return await explain_pod(client, key, registrations=registrations, config=config, clock=SystemClock())


def as_text(pod: str, explanation: Explanation, limit: int | None) -> list[str]:
    """Return the output lines: a summary and a table of nodes."""
    nodes = explanation.nodes[:limit]
    width = max((len(node.name) for node in nodes), default=0) + 3
    lines = [f"{pod}: {explanation.summary}"]
    if nodes:
        lines += ["", f"{'NODE':<{width}}{'SCORE':>8}   WHY"]
    lines += [f"{node.name:<{width}}{_score(node):>8}   {_why(node)}" for node in nodes]
    left = len(explanation.nodes) - len(nodes)
    return [*lines, f"... and {left} more nodes: --all shows them"] if left else lines


def _score(node: NodeResult) -> str:
    return "-" if node.reasons else f"{node.score:.1f}"


def _why(node: NodeResult) -> str:
    if node.reasons:
        return "; ".join(f"{plugin}: {reason}" for plugin, reason in node.reasons)
    scores: list[tuple[str, Any]] = sorted(node.scores.items(), key=lambda item: (-item[1], item[0]))
    return ", ".join(f"{plugin} {score:.1f}" for plugin, score in scores)
