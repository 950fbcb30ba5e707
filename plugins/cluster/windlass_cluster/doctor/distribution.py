"""Whether Windlass is tested on this machine's distribution. The manual's page on distributions has the same list."""

import platform
import re
from collections.abc import Mapping

from windlass.plugin.interfaces.prerequisites import Finding, Level

CHECK = "distribution"
TESTED = {("debian", "12"), ("debian", "13")}
TESTED_NAMES = "Debian 12 and 13"
OLDEST_EXPECTED = {
    "debian": 12,
    "ubuntu": 22,
    "fedora": 40,
    "rhel": 9,
    "centos": 9,
    "rocky": 9,
    "almalinux": 9,
    "opensuse-leap": 16,
    "opensuse-tumbleweed": 0,
    "arch": 0,
}
"""The first major version on which Windlass is expected to work, by the `ID` of os-release."""


def check_distribution() -> Finding:
    """Report how well the distribution is supported. The other checks decide whether the machine can run pods."""
    try:
        release = platform.freedesktop_os_release()
    except OSError, UnicodeError:
        release = {}
    name = release.get("PRETTY_NAME", "this distribution")
    if (release.get("ID"), release.get("VERSION_ID")) in TESTED:
        return Finding(Level.OK, CHECK, f"{name} is supported and tested")
    support = "is expected to work" if _is_expected_to_work(release) else "is not supported, but may work"
    return Finding(Level.NOTE, CHECK, f"{name} {support}; Windlass is tested on {TESTED_NAMES}")


def _is_expected_to_work(release: Mapping[str, str]) -> bool:
    oldest = OLDEST_EXPECTED.get(release.get("ID", ""))
    if oldest is None:
        return False
    major = re.match(r"\d+", release.get("VERSION_ID", ""))
    return major is None or int(major[0]) >= oldest  # a rolling release has no version
