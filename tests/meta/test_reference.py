"""The reference pages match the code."""

import json
import re

import pytest

from tests.meta import public_surface
from tests.meta.reference import pages
from tests.meta.reference.public_types import ROOT, api, origin


@pytest.mark.parametrize("name", pages.PAGES)
def test_generated_page_is_up_to_date(name):
    is_current = (pages.DOCS / name).read_text(encoding="utf-8") == pages.current(name)
    assert is_current, f"docs/{name} is stale: run `make docs` and commit the result"


def test_every_public_name_is_in_the_reference():
    texts = ((pages.DOCS / name).read_text(encoding="utf-8") for name in ("plugin_types.md", "supporting_names.md"))
    words = set(re.findall(r"\w+", " ".join(texts)))
    assert {(module, name) for module, name in public_surface.importable_names() if name not in words} == set()


def test_a_new_public_name_has_a_guide_or_an_example():
    released = json.loads(public_surface.RECORD.read_text())
    new = [one for one in public_surface.importable_names() if "import {}:{}".format(*one) not in released]
    unused = sorted(one for one in new if origin(*one) not in api())
    assert unused == [], "use these in a guide, example or template, or make them private"


@pytest.mark.parametrize(
    ("page", "pattern"),
    [("configuration.md", r'"(WINDLASS_[A-Z_]+)"'), ("api.md", r'= "([\w.-]*windlass\.dev/[\w-]*)"')],
    ids=["environment variables", "annotations and labels"],
)
def test_every_name_in_the_source_is_documented(page, pattern):
    sources = (path for part in ("core", "hostagent", "plugins") for path in (ROOT / part).rglob("*.py"))
    names = {name for path in sources for name in re.findall(pattern, path.read_text(encoding="utf-8"))}
    text = (pages.DOCS / page).read_text(encoding="utf-8")
    assert names
    assert {name for name in names if f"`{name}" not in text} == set(), f"describe these in docs/{page}"
