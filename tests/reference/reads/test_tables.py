"""Every kind prints the columns and cells of kube-apiserver, plain and wide."""

import re
from unittest.mock import ANY

import pytest

from tests.reference.cases import Case
from tests.reference.reads.samples import compared, states, variants
from tests.reference.seeds import kinds

pytestmark = pytest.mark.asyncio(loop_scope="package")
GENERATED = re.compile(
    r"^\d\d?s$|^20\d\d-\d\d-\d\dT[:0-9]+Z$|^10\.(9[6-9]|1\d\d)\.\d+\.\d+$|(?<=:)3\d{4}(?=/)|[0-9a-f]{8}-[-0-9a-f]{27}"
)
"""The age and creation time of a new object, cluster IPs, node ports and UIDs."""
GO_STRUCT = "&LabelSelector{"
"""kube-apiserver prints the selector of a binding's parameters as a Go value. docs/reference/limits.md lists this difference."""


def in_earlier_form(name, found):
    """Undo what Kubernetes has changed in three tables since 1.34. docs/reference/limits.md lists these differences."""
    if name == "ServiceAccount":
        found["columns"].insert(1, "Secrets")
        found["column Secrets"] = ("string", "", 0)
        found["cell Secrets"] = ANY
    if cell := {"IngressClass": "cell Name", "Node": "cell Kernel-Version"}.get(name):
        found[cell] = found[cell].partition(" (")[0]
    return found


def printed(answer):
    """Return each column's definition and cell, by name."""
    code, table = answer
    assert code == 200, table
    (row,) = table["rows"]
    found = {"conditions": row.get("conditions"), "columns": [one["name"] for one in table["columnDefinitions"]]}
    cells = row["cells"][: len(table["columnDefinitions"])]  # kube-apiserver gives an IPAddress an age without a column
    for column, cell in zip(table["columnDefinitions"], cells, strict=True):
        found[f"column {column['name']}"] = column["type"], column["format"], column["priority"]
        found[f"cell {column['name']}"] = GENERATED.sub("*", cell) if isinstance(cell, str) else cell
    return found


@pytest.mark.parametrize("name", kinds())
async def test_table(sessions, name):
    objects = (*states(kinds()[name]), *variants(kinds()[name]))
    cases = [Case(name, "table", obj, "GET", stored=True, query="includeObject=None") for obj in objects]
    differences = set()
    for _, *answers in await compared(sessions, name, cases):
        expected, actual = map(printed, answers)
        expected = in_earlier_form(name, expected)
        differences |= {
            f"{key}: {actual.get(key)!r}, not {expected.get(key)!r}"
            for key in expected | actual
            if expected.get(key) != actual.get(key) and not str(expected.get(key)).startswith(GO_STRUCT)
        }
    assert not differences, "\n".join(sorted(differences))
