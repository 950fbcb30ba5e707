"""Charts as inline SVG. The page's style sheet gives the class `sN` the colour and dashes of the Nth policy."""

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from html import escape

import numpy as np

WIDTH = 480
HEIGHT = 270
RIGHT = WIDTH - 18
TOP = 10
AXIS_HEIGHT = 42
ROW_HEIGHT = 34
STYLES = 8
POINTS = 160
MAX_LABEL_LENGTH = 18

Curve = tuple[Sequence[float], Sequence[float]]
"""The x and y values of one run."""


@dataclass(frozen=True, slots=True)
class Axis:
    """Maps values to pixels."""

    ticks: Sequence[float]
    low: float
    high: float
    start: float
    end: float

    def __call__(self, value: float) -> float:
        """Return a value's coordinate."""
        return round(self.start + (value - self.low) / (self.high - self.low) * (self.end - self.start), 1)


def _axis(low: float, high: float, start: float, end: float, *, extends: bool = True) -> Axis:
    """Return an axis with round ticks. If it `extends`, it starts and ends at a tick."""
    if high - low < 1e-6:
        low = max(0, low - 1)
        high = high + 1
    power = 10 ** math.floor(math.log10((high - low) / 6))
    step = next(power * factor for factor in (1, 2, 5, 10) if (high - low) / (power * factor) <= 7)
    if extends:
        low = math.floor(low / step) * step
        high = math.ceil(high / step) * step
    steps = range(math.ceil(low / step - 1e-9), math.floor(high / step + 1e-9) + 1)
    return Axis([number * step for number in steps], low, high, start, end)


def style_of(index: int) -> str:
    """Return the class of the policy at a position."""
    return f"s{index % STYLES}"


def line_chart(title: str, x_label: str, policies: Mapping[str, Sequence[Curve]], from_x: float = 0) -> str:
    """Draw each policy's mean as a line, in a band from its lowest to its highest run."""
    last_x = max(xs[-1] for curves in policies.values() for xs, _ in curves)
    grid = np.linspace(from_x, last_x, POINTS)
    runs = {name: np.array([np.interp(grid, xs, ys) for xs, ys in curves]) for name, curves in policies.items()}
    lowest = min(values.min() for values in runs.values()) if from_x else 0
    x = _axis(from_x, last_x, 48, RIGHT, extends=False)
    y = _axis(lowest, max(values.max() for values in runs.values()), HEIGHT - AXIS_HEIGHT, TOP)

    def points(values: Iterable[float]) -> list[str]:
        return [f"{x(at):g},{y(value):g}" for at, value in zip(grid, values, strict=True)]

    parts = _x_axis(x, x_label, y.start)
    for tick in y.ticks:
        parts.append(f'<path class="grid" d="M{x.start} {y(tick)}H{x.end}"/>')
        parts.append(f'<text x="{x.start - 6}" y="{y(tick) + 4}" text-anchor="end">{tick:,.6g}</text>')
    for index, (name, values) in enumerate(runs.items()):
        band = points(values.min(axis=0)) + points(values.max(axis=0))[::-1]
        parts.append(
            f'<g class="{style_of(index)}"><title>{escape(name)}</title><polygon points="{" ".join(band)}"/>'
            f'<polyline points="{" ".join(points(values.mean(axis=0)))}"/></g>'
        )
    return _svg(title, HEIGHT, parts)


def dot_chart(title: str, x_label: str, policies: Mapping[str, Sequence[float]], show: Callable[[float], str]) -> str:
    """Draw a row per policy, with a dot for each run and a bar at their mean."""
    everything = [value for values in policies.values() for value in values]
    left = 20 + 7 * min(MAX_LABEL_LENGTH, max(map(len, policies)))
    x = _axis(min(everything), max(everything), left, RIGHT - 56)
    bottom = TOP + ROW_HEIGHT * len(policies)
    parts = _x_axis(x, x_label, bottom)
    for index, (name, values) in enumerate(policies.items()):
        middle = TOP + ROW_HEIGHT * (index + 0.5)
        mean = sum(values) / len(values)
        label = name if len(name) <= MAX_LABEL_LENGTH else f"{name[: MAX_LABEL_LENGTH - 1]}…"
        dots = "".join(f'<circle cx="{x(value)}" cy="{middle}" r="5"/>' for value in values)
        parts.append(
            f'<g class="{style_of(index)}"><title>{escape(name)}</title>{dots}'
            f'<path class="mean" d="M{x(mean)} {middle - 11}v22"/>'
            f'<text class="name" x="{left - 14}" y="{middle + 4}" text-anchor="end">{escape(label)}</text>'
            f'<text class="name" x="{WIDTH}" y="{middle + 4}" text-anchor="end">{show(mean)}</text></g>'
        )
    return _svg(title, bottom + AXIS_HEIGHT, parts)


def _x_axis(x: Axis, label: str, bottom: float) -> list[str]:
    parts = [f'<text x="{(x.start + x.end) / 2}" y="{bottom + 36}" text-anchor="middle">{escape(label)}</text>']
    for tick in x.ticks:
        parts.append(f'<path class="grid" d="M{x(tick)} {TOP}V{bottom}"/>')
        parts.append(f'<text x="{x(tick)}" y="{bottom + 17}" text-anchor="middle">{tick:,.6g}</text>')
    return parts


def _svg(title: str, height: float, parts: Sequence[str]) -> str:
    return f'<svg viewBox="0 0 {WIDTH} {height}" role="img" aria-label="{escape(title)}">{"".join(parts)}</svg>'
