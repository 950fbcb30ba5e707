"""List what a kube-apiserver of any version has and Windlass lacks: the work of a move to that version.

The reference is the one in $KUBE_BIN or on the PATH. Nothing is cached. The exit status is 1 if anything is listed.
"""

import argparse
import asyncio
import logging
import re
import sys
from pathlib import Path

import structlog

from tests.reference import known, report, servers, verdicts
from tests.reference.cases import Fields, seed_cases
from tests.reference.seeds import ABSENT, kinds
from tests.reference.session import Session, resource_of

GATES = Path(__file__).with_name("gates.txt")
"""The feature gates that are on by default and that someone has gone through, some with a note after `#`."""
GATED_VALUES = {"core.v1.Toleration.operator: Gt", "core.v1.Toleration.operator: Lt"}
"""Published, but rejected while their gate is off."""
ENABLED_GATE = re.compile(r'^kubernetes_feature_enabled\{name="(\w+)".*\} 1$', re.MULTILINE)


async def _get(session, path):
    code, body = await session.call("GET", path)
    assert code == 200, body
    return body


async def resources(session):
    """Return the served resources and subresources, as `apps/v1 deployments/scale`."""
    groups = (await _get(session, "/apis"))["groups"]
    paths = ["/api/v1", *(f"/apis/{one['groupVersion']}" for group in groups for one in group["versions"])]
    listings = [await _get(session, path) for path in paths]
    return {f"{listing['groupVersion']} {one['name']}" for listing in listings for one in listing["resources"]}


def fields(document, kinds_of):
    """Return the fields and enum values of an OpenAPI v2 document, for the kinds that the document `kinds_of` has too."""
    walker, found = Fields(document), set()
    queue = [(kind, walker.roots[version, kind]) for version, kind in walker.roots.keys() & Fields(kinds_of).roots]
    while queue:
        owner, schema = queue.pop()
        for name, field in schema.get("properties", {}).items():
            inner = walker.resolve(field)
            inner = walker.member(inner) or inner
            reference = (field.get("items") or field.get("additionalProperties") or field).get("$ref", "")
            entries = {f"{owner}.{name}", *(f"{owner}.{name}: {value}" for value in inner.get("enum", ()) if value)}
            if reference and not entries <= found:
                queue.append((reference.rpartition("/")[2].removeprefix("io.k8s.api."), inner))
            found |= entries
    return found


def missing_fields(theirs, ours):
    """Return the fields that only `theirs` has, and its further values for the fields that have an enum in `ours`."""
    own = fields(ours, theirs)
    closed = {entry.partition(": ")[0] for entry in own if ": " in entry}
    return {entry for entry in fields(theirs, ours) - own if ": " not in entry or entry.partition(": ")[0] in closed}


async def defaults(reference, windlass):
    """Create every seed on both servers. Return the values that the reference adds, keeps or sets differently."""
    found = set()
    for kind in kinds().values():
        resource = resource_of(kind, await reference.discover(kind))
        cases = [one for one in seed_cases(kind, resource) if one.method == "POST" and one.is_sampled]
        answers = [await session.answers(kind, resource, cases) for session in (reference, windlass)]
        for case in cases:
            result = report.Result(case, *(verdicts.verdict(case, one[case.id]) for one in answers), "")
            if not known.explanations(result):
                found |= {
                    f"{kind.name} {path}: {value!r}" for path, (value, _) in result.values.items() if value != ABSENT
                }
    return found


async def enabled_gates(session):
    return set(ENABLED_GATE.findall((await _get(session, "/metrics"))["message"]))


def accepted_gates():
    """Return the line of each gate, by name."""
    return {line.split()[0]: line for line in GATES.read_text().splitlines()}


async def lacking(reference, windlass):
    """Return {heading: what Windlass lacks}."""
    documents = [await _get(session, "/openapi/v2") for session in (reference, windlass)]
    return {
        "Resources": await resources(reference) - await resources(windlass),
        "Fields and enum values": missing_fields(*documents) - GATED_VALUES,
        "Defaults, and fields that are no longer dropped": await defaults(reference, windlass),
        "Feature gates that are now on": await enabled_gates(reference) - accepted_gates().keys(),
    }


async def main(options):
    async with servers.reference(options.kubeconfig) as theirs, servers.windlass() as ours:
        reference = await Session(theirs, is_reference=True).prepare()
        if options.record:
            lines = accepted_gates()
            GATES.write_text("".join(f"{lines.get(name, name)}\n" for name in sorted(await enabled_gates(reference))))
        found = await lacking(reference, await Session(ours).prepare())
        print("Kubernetes", (await _get(reference, "/version"))["gitVersion"])
    for heading, entries in found.items():
        print(f"\n== {heading}: {len(entries)}", *sorted(entries), sep="\n")
    return int(any(found.values()))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="python -m tests.reference.newer", description=__doc__)
    parser.add_argument("--kubeconfig", help="use this reference instead of starting one")
    parser.add_argument("--record", action="store_true", help=f"accept the reference's feature gates into {GATES.name}")
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.ERROR))
    sys.exit(asyncio.run(main(parser.parse_args())))
