"""A replay's results as one HTML page, without scripts or external resources."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from html import escape
from importlib.resources import files
from typing import Any, NamedTuple

from windlass_replay.traces.charts import Curve, dot_chart, line_chart, style_of

Result = Mapping[str, Any]
TIME_UNITS = (("days", "d", 86400), ("hours", "h", 3600), ("minutes", "min", 60), ("seconds", "s", 1))
ZOOM_FROM = 0.6
"""Allocations differ most once the cluster is nearly full, so a second chart starts at this part of the load."""
TIME_NOTE = (
    "Allocation and fragmentation are means over time. Waits count only the tasks that started. "
    "Bounded slowdown is a task's wait and run time, divided by its run time or by 10 seconds if that is more."
)
REFUSED = "refusedPercentByLoad"
REFUSED_HEADING = (
    '<h2>Refused along the way</h2><p class="note">The requests of the tasks that did not fit, up to each load, as a '
    "part of the capacity. A policy can end well although it refused large tasks early.</p>"
)


def _time_unit(seconds: float) -> tuple[str, str, int]:
    return next((unit for unit in TIME_UNITS if seconds >= 3 * unit[2]), TIME_UNITS[-1])


def _duration(seconds: float) -> str:
    _, symbol, size = _time_unit(seconds)
    return f"{seconds / size:,.1f} {symbol}"


def _percent(value: float) -> str:
    return f"{value:.2f}%"


def _number(value: float) -> str:
    return f"{value:,.1f}".removesuffix(".0")


class Metric(NamedTuple):
    """A key of the results, how to show it, and the function that picks its best value."""

    key: str
    title: str
    show: Callable[[float], str]
    best: Callable[[Sequence[float]], float] | None


GPUS = Metric("gpuAllocatedPercent", "GPUs allocated", _percent, max)
CPUS = Metric("cpuAllocatedPercent", "CPUs allocated", _percent, max)
FRAGMENTATION = Metric("fragmentationPercent", "Fragmentation", _percent, min)
MEAN_WAIT = Metric("meanWaitSeconds", "Mean wait", _duration, min)
P95_WAIT = Metric("p95WaitSeconds", "95th percentile wait", _duration, min)
SLOWDOWN = Metric("meanBoundedSlowdown", "Bounded slowdown", _number, min)
METRICS = (
    GPUS,
    CPUS,
    Metric("memoryAllocatedPercent", "Memory allocated", _percent, None),
    FRAGMENTATION,
    Metric("unplacedTasks", "Tasks not placed", _number, min),
    MEAN_WAIT,
    P95_WAIT,
    SLOWDOWN,
    Metric("preemptions", "Preemptions", _number, min),
)


def render_report(result: Result) -> str:
    """Return the page for the results that `windlass replay -o json` prints."""
    policies = result["policies"]
    metrics = [metric for metric in METRICS if all(policy.get(metric.key) is not None for policy in policies.values())]
    allocation = GPUS if any(policy[GPUS.key] for policy in policies.values()) else CPUS
    is_packing = result["mode"] == "packing"
    # Waits leave out the tasks that never started, so they would favour a policy that places fewer.
    all_started = not any(policy["unplacedTasks"] for policy in policies.values())
    headline = MEAN_WAIT if MEAN_WAIT in metrics and all_started else allocation
    spreads = [metric for metric in (MEAN_WAIT, P95_WAIT, SLOWDOWN, allocation, FRAGMENTATION) if metric in metrics]
    style = files(__package__).joinpath("report.css.tmpl").read_text()
    legend = "".join(f"<span>{_named(index, name)}</span>" for index, name in enumerate(policies))
    return f"""<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>Scheduling policies: {escape(", ".join(policies))}</title>
<style>{style}</style>
<h1>Scheduling policies compared</h1>
<p class="note">{escape(_setting(result))}</p>
<p class="finding">{_finding(policies, headline)}</p>
<div class="table">{_table(policies, metrics)}</div>
<p class="note">Means over the seeds, ± one standard deviation. The best value of each column is bold.
Fragmentation is the capacity that is free, but that a task drawn at random could not use on its node.
{"" if is_packing else TIME_NOTE}</p>
{_refused(policies)}
<h2>{"As the load grows" if is_packing else "Over time"}</h2>
<p class="note">A line is the mean over the seeds. Its band reaches from the lowest run to the highest.</p>
<div class="legend">{legend}</div>
<div class="charts">{"".join(_curves(policies, allocation, is_packing=is_packing))}</div>
<h2>{"Spread over the seeds" if is_packing else "Waiting times, and the spread over the seeds"}</h2>
<p class="note">A dot is one seed, and the bar is the mean. These axes need not start at zero.</p>
<div class="charts">{"".join(_spread(policies, metric) for metric in spreads)}</div>
{_skipped(result["skipped"])}
</html>
"""


def _setting(result: Result) -> str:
    mode = "Time mode: tasks arrive, wait, run and leave."
    if result["mode"] == "packing":
        mode = "Packing mode: tasks arrive and never leave."
    load = f" Load: {result['load']:.0%} of the capacity." if result["load"] else ""
    return f"{mode}{load} Nodes: {result['nodes']:,}. Tasks: {result['tasks']:,}. Seeds: {len(result['seeds'])}."


def _finding(policies: Result, metric: Metric) -> str:
    names = sorted(policies, key=lambda name: policies[name][metric.key], reverse=metric.best is max)
    values = (f"<b>{escape(name)}</b> {metric.show(policies[name][metric.key])}" for name in names)
    return f"{metric.title}: {', '.join(values)}."


def _named(index: int, name: str) -> str:
    key = f'<svg class="key {style_of(index)}" aria-hidden="true"><polyline points="0,5 30,5"/></svg>'
    return key + escape(name)


def _table(policies: Result, metrics: Sequence[Metric]) -> str:
    titles = "".join(f'<th scope="col">{title}</th>' for title in ("Policy", *(metric.title for metric in metrics)))
    rows = []
    for index, (name, policy) in enumerate(policies.items()):
        cells = "".join(_cell(policies, policy, metric) for metric in metrics)
        rows.append(f'<tr><th scope="row">{_named(index, name)}</th>{cells}</tr>')
    return f"<table><thead><tr>{titles}</tr></thead><tbody>{''.join(rows)}</tbody></table>"


def _refused(policies: Result) -> str:
    """Return the section on the tasks that were dropped before the cluster could have been full."""
    by_load = {name: {**policy[REFUSED], "standardDeviation": {}} for name, policy in policies.items()}
    columns = [Metric(load, f"{load}%", _percent, min) for load in next(iter(policies.values()))[REFUSED]]
    return f'{REFUSED_HEADING}<div class="table">{_table(by_load, columns)}</div>' if columns else ""


def _cell(policies: Result, policy: Result, metric: Metric) -> str:
    values = [other[metric.key] for other in policies.values()]
    text = metric.show(policy[metric.key])
    differs = len(set(map(metric.show, values))) > 1
    is_best = differs and metric.best is not None and text == metric.show(metric.best(values))
    deviation = policy["standardDeviation"].get(metric.key)
    if deviation:
        text += f"<small>± {metric.show(deviation).removesuffix('%')}</small>"
    return f'<td class="best">{text}</td>' if is_best else f"<td>{text}</td>"


def _curves(policies: Result, allocation: Metric, *, is_packing: bool) -> Iterator[str]:
    runs = [run for policy in policies.values() for run in policy["runs"]]
    last_x = max((point["x"] for run in runs for point in run["curve"]), default=0)
    unit, _, size = _time_unit(last_x)
    x_label = "Requests that have arrived (% of capacity)" if is_packing else f"Time ({unit})"
    scale = 1 if is_packing else size
    charts = [(allocation.key, f"{allocation.title} (%)", 0.0)]
    if is_packing:
        charts.append((allocation.key, f"{allocation.title} (%), magnified", last_x * ZOOM_FROM))
    charts.append(("refusedPercent", "Refused requests (%)", 0))
    charts.append((FRAGMENTATION.key, "Fragmentation (%)", 0))
    charts.append(("waitingTasks", "Waiting tasks", 0))
    if allocation is GPUS:
        charts.append((CPUS.key, f"{CPUS.title} (%)", 0))
    for key, title, from_x in charts:
        curves = {name: [_curve(run, key, scale) for run in policy["runs"]] for name, policy in policies.items()}
        if last_x and all(xs for policy in curves.values() for xs, _ in policy):
            yield _figure(title, line_chart(title, x_label, curves, from_x))


def _curve(run: Result, key: str, scale: float) -> Curve:
    points = [point for point in run["curve"] if point.get(key) is not None]
    return [point["x"] / scale for point in points], [point[key] for point in points]


def _spread(policies: Result, metric: Metric) -> str:
    unit = "Percent" if metric.show is _percent else "Ratio"
    scale = 1
    if metric.show is _duration:
        unit, _, scale = _time_unit(max(policy[metric.key] for policy in policies.values()))
    values = {
        name: [run[metric.key] / scale for run in policy["runs"] if run[metric.key] is not None]
        for name, policy in policies.items()
    }
    chart = dot_chart(metric.title, unit.capitalize(), values, lambda value: metric.show(value * scale))
    return _figure(metric.title, chart)


def _figure(title: str, chart: str) -> str:
    return f"<figure><figcaption>{title}</figcaption>{chart}</figure>"


def _skipped(skipped: Mapping[str, int]) -> str:
    items = "".join(f"<li>{escape(reason)}: {count:,}</li>" for reason, count in skipped.items())
    return f"<h2>Skipped input</h2><ul>{items}</ul>" if items else ""
