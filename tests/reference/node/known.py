"""The differences from a real node that Windlass keeps. docs/reference/limits.md gives the reason for each, under the same name."""

import re
from typing import NamedTuple


class Known(NamedTuple):
    """Regular expressions for the whole runtime, the start of the scenario's name, and a part of the difference."""

    name: str
    runtime: str
    scenario: str
    difference: str


ALL = "docker|containerd|process"
KNOWN = (
    Known("`$` before a non-ASCII character", ALL, r"environment/expansion/before-non-ascii", r""),
    Known("Dropping `CAP_` names", ALL, r"security/capabilities/prefixed", r"logs: .*Cap"),
    Known("Bytes that are not text", ALL, r"lifecycle/message/null-byte", r"terminated\.message"),
    Known("Bytes that are not text", "docker", r"streams/logs/not-utf-8", r"logs"),
    Known("Bytes that are not text", "docker", r"volumes/(files|fs-group)/", r"logs: .*/volume/binary:"),
    Known("Further Events", ALL, r"lifecycle/admission/extended-resource", r'only W: "Warning ResourceNotAllocated'),
    Known("Further Events", ALL, r"lifecycle/child-out-of-memory/", r'only W: "Warning ProcessOOMKilled'),
    Known("Further Events", ALL, r"probes/", r'only W: "Warning ProbeResponse'),
    Known("UTS namespace", "docker", r"security/namespaces", r'only K: "uts'),
    Known("Small memory limits", "docker", r"security/limits/tiny-memory", r""),
    Known("Image pulls", "process", r"lifecycle/image/always-pulled", r""),
    # Docker gets the scenarios' images with `docker load`, so they do not count as imported there.
    Known("Failed image pulls", "containerd", r"lifecycle/image/always-pulled", r""),
)
KUBELET_RACES = (Known("Lost exit code", "kubernetes", r"volumes/evicted/", r"failed: .*main\.ContainerStatusUnknown"),)
"""Where the real node can differ from its own recording, but Windlass must not."""


def explanation(runtime, scenario, difference):
    """Return the name of the known difference that this one is, or None."""
    for one in (*KNOWN, *KUBELET_RACES):
        if (
            re.fullmatch(one.runtime, runtime)
            and re.match(one.scenario, scenario)
            and re.search(one.difference, difference)
        ):
            return one.name
    return None
