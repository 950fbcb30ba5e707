"""Other privileges than those of the test run: simulated in this process, or really dropped for a command."""

import pytest

from windlass.plugin.hostfs import privileges

DOCKER_CAPABILITIES = (
    "chown", "dac_override", "fowner", "fsetid", "kill", "setgid", "setuid", "setpcap", "net_bind_service", "net_raw",
    "sys_chroot", "mknod", "audit_write", "setfcap",
)  # fmt: skip
AS_CONTAINER_ROOT = ("setpriv", "--inh-caps=-all", "--bounding-set=-all,+" + ",+".join(DOCKER_CAPABILITIES))
"""What a command starts with to have only Docker's default capabilities."""


def simulate_root(monkeypatch: pytest.MonkeyPatch, *, without: str = "") -> None:
    """Make Windlass decide as for root. With `without`, every ability lacks that capability."""
    monkeypatch.setattr("os.geteuid", lambda: 0)
    monkeypatch.setattr(privileges, "_missing", lambda _abilities: [without] if without else [])


def simulate_user(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make Windlass decide as for an ordinary user."""
    simulate_root(monkeypatch, without="CAP_SYS_ADMIN")
    monkeypatch.setattr("os.geteuid", lambda: 1000)
