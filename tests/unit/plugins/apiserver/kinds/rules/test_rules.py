"""Cross-field, update and status rules of core, apps and batch. The verdicts are those of kube-apiserver.

A row of a table is `accept` or `reject` with assignments to the kind's base object in `tests/reference/seeds`. With
`from`, it is an update of the base with those assignments. `has` lists values of the result. In paths, `C` is the first
container.
"""

from pathlib import Path

import pytest
import yaml

from tests.reference import servers
from tests.reference.cases import Case
from tests.reference.seeds import ABSENT, edited, kinds, lookup, split
from tests.reference.session import Session, resource_of

TABLES = {
    name: rows
    for path in sorted(Path(__file__).parent.glob("*.yaml"))
    for name, rows in yaml.load(path.read_text(), yaml.CSafeLoader).items()
}


def edits(assignments):
    return tuple(
        (split(f".{path}".replace(".C.", ".containers.0.")), ABSENT if value is None else value)
        for path, value in assignments.items()
    )


def case_of(kind, row):
    base, changes = edited(kind.base, [(("status",), ABSENT)]), edits(row.get("accept", row.get("reject")))
    if "from" not in row:
        return Case(kind.name, "rule", base, edits=changes)
    subresource = row.get("via", "status" if changes and changes[-1][0][0] == "status" else "")
    return Case(kind.name, "rule", edited(base, edits(row["from"])), "PUT", changes, True, subresource)


async def answers(session, name):
    kind = kinds()[name]
    cases = [case_of(kind, row) for row in TABLES[name]]
    found = await session.answers(kind, resource_of(kind, await session.discover(kind)), cases)
    return [(row, case, found[case.id]) for row, case in zip(TABLES[name], cases, strict=True)]


def mismatch(row, answer):
    code, body = answer
    if code not in ((200, 201) if "accept" in row else (422,)):
        return f"{row}: {code} {body.get('message', '')}"
    wrong = {path: found for path, value in edits(row.get("has", {})) if (found := lookup(body, path)) != value}
    return f"{row}: {wrong}" if wrong else None


@pytest.mark.parametrize("table", sorted(path.stem for path in Path(__file__).parent.glob("*.yaml")))
async def test_verdicts_are_those_of_kubernetes(table):
    names = yaml.load(Path(__file__).with_name(f"{table}.yaml").read_text(), yaml.CSafeLoader)
    async with servers.windlass() as transport:
        session = await Session(transport).prepare()
        found = [mismatch(row, answer) for name in names for row, _, answer in await answers(session, name)]
    assert "\n".join(filter(None, found)) == ""
