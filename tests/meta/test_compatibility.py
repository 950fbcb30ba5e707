"""Every behaviour in behaviours.csv is cited by a test, and its feature is listed on the compatibility page."""

import csv
import json
import re
from pathlib import Path

import pytest

from tests.meta.citations import IDENTIFIER, ROOT, collect_citations

PAGE = ROOT / "docs/reference/compatibility.md"
LINES = (ROOT / "tests/meta/behaviours.csv").read_text().splitlines()
BEHAVIOURS = list(csv.DictReader((line for line in LINES if not line.startswith("#")), ("id", "feature", "files")))


SAMPLE = """
import pytest
# C901
def helper(): "C902"
def test_cites(): "C903"
@pytest.mark.skip
def test_skipped(): "C904"
class NotCollected:
    def test_method(self): "C905"
"""


@pytest.fixture(scope="module")
def collected(tmp_path_factory):
    """Return the citations in the tests and in SAMPLE, from one run of pytest."""
    sample = tmp_path_factory.mktemp("citations") / "test_sample.py"
    sample.write_text(SAMPLE)
    paths = set((ROOT / "tests").rglob("test_*.py")) - {Path(__file__)}
    found = collect_citations(*sorted(path for path in paths if IDENTIFIER.search(path.read_text("utf-8"))), sample)
    in_sample = [one for one, files in found.items() if str(sample) in files]
    return {one: files for one, files in found.items() if one not in in_sample}, in_sample


@pytest.mark.long
def test_the_listed_behaviours_are_exactly_the_cited_ones(collected):
    assert sorted(one["id"] for one in BEHAVIOURS) == sorted(collected[0])


@pytest.mark.long
def test_a_named_file_cites_the_behaviour(collected):
    for one in BEHAVIOURS:
        for path in one["files"].split():
            assert str(ROOT / path) in collected[0].get(one["id"], ()), one["id"]


def test_the_page_gives_the_number_of_behaviours():
    assert f"cover {len(BEHAVIOURS)} behaviours" in PAGE.read_text()


def test_the_page_lists_every_feature_as_supported():
    rows = re.findall(r"^\|[^|]+\|([^|]+)\|$", PAGE.read_text(), re.MULTILINE)
    supported = " ".join(rows).lower()
    features = {one["feature"].lower() for one in BEHAVIOURS} - {"kubectl"}  # kubectl has its own table
    assert sorted(one for one in features if not re.search(rf"(?<!\w){re.escape(one)}\b", supported)) == []


def test_the_page_lists_the_versions_that_discovery_lists(windlass_cluster_factory):
    rows = re.findall(r"^\| `(v\w+)`.*? \| (.*) \|$", PAGE.read_text(), re.MULTILINE)
    listed = [f"{group}/{version}" for version, groups in rows for group in re.findall(r"`(.*?)`", groups)]
    cluster = windlass_cluster_factory(nodes=0, scheduler=False, controllers=[])
    groups = json.loads(cluster.run(lambda client: client.raw("GET", "/apis")).body)["groups"]
    assert sorted(listed) == sorted(one["groupVersion"] for group in groups for one in group["versions"])


@pytest.mark.long
def test_only_docstrings_of_running_tests_count(collected):
    assert collected[1] == ["C903"]
