"""The changelog starts with the current version, and links the upgrade steps of each breaking release."""

from tests.support.repository import ROOT
from windlass.version import __version__

PARTS = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8").split("\n## ")[1:]
RELEASES = dict(part.split("\n", 1) for part in PARTS)


def test_the_current_version_comes_first():
    assert next(iter(RELEASES)) == __version__


def test_a_release_with_breaking_changes_links_its_upgrade_steps():
    breaking = [release for release, text in RELEASES.items() if "### Breaking changes" in text]
    assert breaking
    for release in breaking:
        assert "(docs/operate/upgrading.md#after-an-upgrade-from-" in RELEASES[release], release
