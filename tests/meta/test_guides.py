"""Every guide opens with an example and its output, which a test runs."""

import re
from functools import cache

import pytest

from tests.support.manual import DOCS, opening, steps_of
from tests.support.repository import ROOT
from tests.support.transcripts import matches, steps

SECTIONS = ("start", "manifests", "compose", "python", "operate", "extend")
GUIDES = [
    f"{section}/{page.name}"
    for section in SECTIONS
    for page in sorted((DOCS / section).glob("*.md"))
    if page.name not in ("index.md", "limits.md")
]


@cache
def followed():
    texts = (path.read_text(encoding="utf-8") for path in ROOT.glob("tests/**/test_*.py"))
    return {page for text in texts for page in re.findall(r'follow_example\(\s*"(\w+/\w+\.md)', text)}


@pytest.mark.parametrize("page", GUIDES)
def test_a_guide_opens_with_output_that_a_test_checks(page):
    assert any(shown and shown.strip(".\n") for _, shown in steps_of(opening(page)))
    assert page in followed()


def test_a_transcript_is_split_at_its_prompts():
    assert steps("$ a \\\n  b\n$ c\n1\n2\n") == [("a \\\n  b", ""), ("c", "1\n2\n")]


@pytest.mark.parametrize(
    ("printed", "expected"),
    [
        ("NAME READY AGE\nweb-7d9c5b6f4-zq8wn     1/1  1m12s\nmore\n", True),
        ("pod/old: terminating\nNAME READY AGE\nweb-7d9c5b6f4-zq8wn 1/1 2s\n", True),
        ("NAME READY AGE\nweb-7d9c5b6f4-zq8wn 0/1 2s\n", False),
        ("NAME READY AGE\napi-7d9c5b6f4-zq8wn 1/1 2s\n", False),
        ("warning\nNAME READY AGE\nweb-7d9c5b6f4-zq8wn 1/1 2s\n", False),
    ],
)
def test_only_generated_values_may_differ_from_the_manual(printed, expected):
    assert matches("NAME                  READY  AGE\nweb-5f6b8c9d7b-x2k4p  1/1    2s\n...\n", printed) is expected
