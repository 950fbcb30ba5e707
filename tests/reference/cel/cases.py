"""The expressions to compare, and their recorded verdicts.

A file in `cases` has one expression on each line. `«a ¦ b»` repeats the line for each alternative, and `⏎` is a line
break. `NAME := a ¦ b` names alternatives for use as `«NAME»`. A line `== PLACE` says where the next expressions are used:

| place | verdict, unless it is `rejected` |
|---|---|
| `value` | `error`, or the type and the value. `self` is the object in sample.yaml. |
| `cost`, `cost FIELD` | How far a padded rule on the sample, or on one of its fields, exceeds the cost limit. |
| the others | `accepted`, as that field of an admission policy, a webhook or a device class. |
"""

import json
import lzma
import re
from itertools import product
from pathlib import Path

import yaml

HERE = Path(__file__).parent
RECORDING = HERE / "recorded.json.xz"
SAMPLE = yaml.safe_load((HERE / "sample.yaml").read_text())
FILES = sorted(path.stem for path in (HERE / "cases").glob("*.cel"))


def read_cases(name):
    """Return the expressions of a file by their place."""
    found, named, expressions = {}, {}, {}
    for line in (HERE / "cases" / f"{name}.cel").read_text().splitlines():
        if line.startswith("== "):
            expressions = found.setdefault(line[3:], {})
        elif definition := re.fullmatch("([A-Z]+) := (.*)", line):
            named[definition[1]] = definition[2]
        elif line and not line.startswith("#"):
            parts = re.split("«(.*?)»", line.replace("⏎", "\n"), flags=re.DOTALL)
            choices = [named.get(part, part).split(" ¦ ") if index % 2 else [part] for index, part in enumerate(parts)]
            expressions.update(dict.fromkeys(map("".join, product(*choices))))
    return {place: list(expressions) for place, expressions in found.items()}


def read_recording():
    """Return the reference's verdicts by file, place and expression. What follows ` # ` is only a remark."""
    return json.loads(lzma.decompress(RECORDING.read_bytes()))


def write_recording(verdicts):
    RECORDING.write_bytes(lzma.compress(json.dumps(verdicts, indent=0).encode()))
