"""A sample of the reference's verdicts, kept in the repository so that CI can check them without the reference.

`--record` keeps the cases that are recorded already. It adds one case of each kind and category, the examples of the
seeds, and one case of each difference that the run finds: record before a fix, and the fault has a test.
"""

import lzma
import re
from dataclasses import astuple, replace
from pathlib import Path

import orjson

from tests.reference.cases import Case
from tests.reference.session import Resource

FILE = Path(__file__).with_name("recorded.json.xz")


def load():
    """Return {kind: (resource, [(case, verdict)])}."""
    found = {}
    for kind, ((collection, verbs, subresources), rows) in orjson.loads(lzma.decompress(FILE.read_bytes())).items():
        cases = [(Case(*fields), tuple(verdict)) for fields, verdict in rows]
        found[kind] = Resource(collection, frozenset(verbs), frozenset(subresources)), cases
    return found


def _tail(path):
    return re.sub(r"\.\d+\b", "", path).rpartition(",")[2].split(".")[-2:]


def _topics(result):
    case = result.case
    yield case.kind, case.category
    if case.category == "example" or (result.cause and case.category.endswith("example")):
        yield case.id
    if result.values:
        yield from (("stored", *_tail(path)) for path in result.values)
    elif result.cause:
        yield result.cause, case.category.startswith("status"), *_tail(case.path or case.category)


class Recorder:
    def __init__(self):
        self._before = {case.id for _, cases in load().values() for case, _ in cases} if FILE.exists() else set()
        self._covered, self._kinds = set(), {}

    def add(self, resource, results):
        """Take the results of one kind."""
        rows = []
        for result in sorted(results, key=lambda one: (one.case.id not in self._before, one.case.stored)):
            topics = set(_topics(result))
            if result.case.id in self._before or topics - self._covered:
                self._covered |= topics
                rows.append((astuple(replace(result.case, sample=1)), result.expected))
        rows.sort(key=orjson.dumps)
        described = resource.collection, sorted(resource.verbs), sorted(resource.subresources)
        self._kinds[results[0].case.kind] = described, rows

    def save(self):
        FILE.write_bytes(lzma.compress(orjson.dumps(self._kinds)))
        print(f"recorded {sum(len(rows) for _, rows in self._kinds.values())} cases in {FILE}")
