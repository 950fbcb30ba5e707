"""docs/reference/compose_keys.md, from the translation's table."""

from collections import defaultdict

from windlass_compose.translation.keys import KEYS, Treatment

RESULTS = {Treatment.WARNED: "Warning", Treatment.REJECTED: "Rejected"}


def render():
    """Return one table, with a row for the keys that have the same parent and the same rule."""
    rows = defaultdict(list)
    for path, rule in KEYS.items():
        parent, _, key = path.rpartition(".")
        result = RESULTS.get(rule.treatment, "Obeyed")
        advice = rule.text.removeprefix("it has no effect; ").removeprefix("it is not supported; ")
        rows[parent, result, advice].append(key)
    order = ["Obeyed", *RESULTS.values()]
    lines = ["| In | Keys | Result |", "|---|---|---|"]
    for parent, result, advice in sorted(rows, key=lambda row: (row[0], order.index(row[1]), row[2])):
        keys = ", ".join(f"`{key}`" for key in sorted(rows[parent, result, advice]))
        where = f"`{parent}`" if parent else "the file"
        lines.append(f"| {where} | {keys} | {result}{f': {advice}' if advice else ''} |")
    return ["\n".join(lines)]
