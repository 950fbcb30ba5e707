"""The changelog starts with the current version, and has the upgrade steps of each breaking release."""

import re

from tests.support.repository import ROOT
from windlass.version import __version__

PARTS = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8").split("\n## ")[1:]
RELEASES = dict(part.split("\n", 1) for part in PARTS)
BREAKING = ("### Breaking changes", "### Changes that scripts can see")


def test_the_current_version_comes_first():
    assert next(iter(RELEASES)) == __version__


def test_a_release_with_breaking_changes_has_its_upgrade_steps():
    breaking = [release for release, text in RELEASES.items() if any(heading in text for heading in BREAKING)]
    assert breaking
    for release in breaking:
        assert re.search("(?i)after.an.upgrade.from", RELEASES[release]), release
