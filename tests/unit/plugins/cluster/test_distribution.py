"""`windlass doctor` separates tested distributions from the others, and fails on none."""

import platform

import pytest

from windlass.plugin.interfaces.prerequisites import Level
from windlass_cluster.doctor.distribution import check_distribution


@pytest.mark.parametrize(
    ("name", "version", "level", "text"),
    [
        ("debian", "13", Level.OK, "is supported and tested"),
        ("debian", "14", Level.NOTE, "is expected to work"),
        ("debian", "11", Level.NOTE, "is not supported"),
        ("rocky", "9.5", Level.NOTE, "is expected to work"),
        ("arch", "", Level.NOTE, "is expected to work"),
        ("alpine", "3.22.0", Level.NOTE, "is not supported"),
    ],
)
def test_the_level_of_support_is_reported(monkeypatch, name, version, level, text):
    release = {"ID": name, "VERSION_ID": version, "PRETTY_NAME": "Some Linux"}
    monkeypatch.setattr(platform, "freedesktop_os_release", lambda: release)
    finding = check_distribution()
    assert finding.level is level
    assert finding.detail.startswith(f"Some Linux {text}")


def test_a_missing_os_release_is_only_a_note(monkeypatch, tmp_path):
    monkeypatch.setattr(platform, "freedesktop_os_release", (tmp_path / "os-release").read_text)
    assert check_distribution().level is Level.NOTE
