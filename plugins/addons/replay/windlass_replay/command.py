"""`windlass replay`: compares scheduling policies on a workload."""

import json
import os
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import click

from windlass import Obj
from windlass.commands import PluginManager, align_rows, plugin_options, unfiltered_output
from windlass_replay.traces.record import PLUGIN, record

BAR_WIDTH = 40


class _RunByDefault(click.Group):
    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Treat `replay FILES` as `replay run FILES`."""
        has_command = bool(args) and args[0] in self.commands
        return super().parse_args(ctx, args if has_command or ctx.resilient_parsing else ["run", *args])


@click.group(cls=_RunByDefault)
def replay() -> None:
    """Compare scheduling policies on a trace."""


replay.add_command(record)


@replay.command()
@click.argument("files", nargs=-1, required=True, type=click.Path(path_type=Path))
@click.option(
    "--policy",
    "policies",
    multiple=True,
    default=["default"],
    show_default=True,
    metavar="NAME",
    help="`default`, a scheduler plugin, a profile, `fcfs` or `easy`. Repeat it to compare several.",
)
@click.option(
    "--mode",
    type=click.Choice(["packing", "time"]),
    help="Whether tasks stay, or wait and leave. Default: time if the trace has times and --load is not given.",
)
@click.option("--load", type=float, help="The requests as a multiple of the capacity, such as 1.3.")
@click.option("--seeds", type=int, default=1, show_default=True, help="Runs of each policy.")
@click.option("--processes", type=click.IntRange(1, 256), help="Runs at a time. Default: the number of CPUs.")
@click.option("--placements", is_flag=True, help="Add each task's nodes and start to the JSON.")
@click.option("--html", type=click.Path(dir_okay=False, path_type=Path), help="Also write a report with charts.")
@click.option("-o", "--output", type=click.Choice(["text", "json"]), default="text", show_default=True)
@plugin_options(PLUGIN)
def run(
    files: Sequence[Path],
    policies: Sequence[str],
    output: str,
    html: Path | None,
    *,
    plugins: PluginManager,
    **options: Any,
) -> None:
    """Run the scheduler and its plugins on the nodes and tasks in FILES, in virtual time. The word `run` is optional.

    It needs no cluster. The plugins are configured by --config, or else as in the cluster on this machine.
    `windlass replay record` writes a trace of a live cluster.
    """
    from windlass_replay.comparison import compare  # noqa: PLC0415 - `--help` does not load NumPy
    from windlass_replay.traces.report import render_report  # noqa: PLC0415

    if html is not None and not os.access(html if html.exists() else html.parent, os.W_OK):
        raise click.UsageError(f"cannot write {html}; choose a file in a directory that exists and is writable")
    plugins.check()
    options["processes"] = options["processes"] or _usable_cpus()
    try:
        result = compare(files, policies, plugins, progress=_show_progress, **options)
    finally:
        _draw("")
    for reason, count in result["skipped"].items():
        click.echo(f"warning: {reason}: {count} skipped", err=True)
    click.echo(json.dumps(result, indent=2) if output == "json" else "\n".join(as_text(result)))
    if html is not None:
        html.write_text(render_report(result), encoding="utf-8")


def _show_progress(done: float) -> None:
    _draw(f"[{'#' * int(done * BAR_WIDTH):-<{BAR_WIDTH}}] {done:4.0%}")


def _draw(line: str) -> None:
    """Replace the last line of a terminal."""
    with unfiltered_output():
        if sys.stderr.isatty():
            click.echo(f"\r{line:<{BAR_WIDTH + 7}}\r", nl=False, err=True)


def _usable_cpus() -> int:
    return len(os.sched_getaffinity(0)) if sys.platform == "linux" else 1  # elsewhere, forking is not safe


def as_text(result: Obj) -> list[str]:
    """Return the output lines: a summary, a table of the metrics that apply, and one of what was refused."""
    from windlass_replay.metrics import REFUSED, TITLES  # noqa: PLC0415 - as above

    policies = result["policies"]
    seeds = len(result["seeds"])
    shown = [name for name in TITLES if any(policy[name] is not None for policy in policies.values())]
    rows = [["POLICY", *(TITLES[name] for name in shown)]]
    rows += [[title, *(_cell(policy, name, seeds) for name in shown)] for title, policy in policies.items()]
    table = _aligned(rows)
    loads = next(iter(policies.values()))[REFUSED]
    if loads:
        rows = [["POLICY", *(f"{load}%" for load in loads)]]
        rows += [[title, *(f"{policy[REFUSED][load]:.2f}" for load in loads)] for title, policy in policies.items()]
        table += ["", "Refused requests in % of the capacity, up to each load:", "", *_aligned(rows)]
    summary = f"{result['nodes']} nodes, {result['tasks']} tasks, {result['mode']} mode"
    if result["load"] is not None:
        summary += f", load {result['load']:g}"
    if seeds > 1:
        summary += f"; mean ± standard deviation of {seeds} seeds"
    return [summary, "", *table]


def _aligned(rows: Sequence[Sequence[str]]) -> list[str]:
    return align_rows(rows, right_aligned=range(1, len(rows[0])))


def _cell(policy: Obj, name: str, seeds: int) -> str:
    if policy[name] is None:
        return "-"
    digits = 1 if seeds > 1 else 0
    if name.endswith(("Percent", "Slowdown")):
        digits = 2
    spread = f" ± {policy['standardDeviation'][name]:.{digits}f}" if seeds > 1 else ""
    return f"{policy[name]:.{digits}f}{spread}"
