"""Find out what a machine has, and whether it can become a node. Nothing is changed."""

import re
import time
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from urllib.parse import urlsplit

from windlass import ConfigError
from windlass.plugin.hostfs.packages import install_command
from windlass_cluster.wheelhouse import Platform
from windlass_machines.adding.ssh import MachineError, Session
from windlass_machines.embedded.installing import BIN_DIR, PREFIX, UNFINISHED

NEEDED_PYTHON = "3.14"
"""The version for which all libraries of Windlass have wheels on every supported distribution."""
LATER_PYTHON_GLIBC = "2.39"
"""What orjson's wheels for later versions of Python need."""
PYTHONS = f"/usr/bin/python3 /usr/bin/python3.1[1-9] /usr/local/bin/python3.1[1-9] python3 python{NEEDED_PYTHON}"
"""Those on the PATH come last, because they may be in a home directory, where other users cannot run them."""
INSTALL_PYTHON = f"UV_PYTHON_BIN_DIR=/usr/local/bin uv python install --install-dir /opt/python {NEEDED_PYTHON}"
PROGRAMS = {"ip": "iproute2", "nft": "nftables"}
MANAGERS = ("apt", "dnf", "zypper", "pacman")
MAX_CLOCK_DIFFERENCE_SECONDS = 300
NEEDED_MIB = 500
"""For the environment and its bytecode, and for the copies of the bundle."""
LINE = re.compile(r"windlass-fact (\w+)=(.*)")
"""A login shell's start-up files may print other lines."""
PYTHON_VERSION = 'import sys; print("%d.%d" % sys.version_info[:2])'
SOURCE = "source="
CONNECT = (
    "import socket, sys; sys.tracebacklimit = 0; "
    f'print("{SOURCE}" + socket.create_connection(sys.argv[1:3], 15).getsockname()[0])'
)
SCRIPT = f"""
fact() {{ printf '\\nwindlass-fact %s=%s\\n' "$1" "$2"; }};
PATH=$PATH:/usr/sbin:/sbin;
fact system "$(uname -s)";
fact machine "$(uname -m)";
fact glibc "$(getconf GNU_LIBC_VERSION 2>/dev/null)";
fact free "$(df -Pk {PREFIX.parent} 2>/dev/null | {{ read -r _; read -r _ _ _ free _; echo "$free"; }})";
if [ -d /run/systemd/system ]; then fact has systemd; fi;
if [ -r "$5" ]; then fact has config; fi;
for name in {" ".join([*PROGRAMS, *MANAGERS])}; do if command -v $name >/dev/null; then fact has $name; fi; done;
for python in {PYTHONS}; do
  if version=$($python -c "$1" 2>/dev/null); then fact python "$version $(command -v $python)"; usable=$python; fi;
done;
if [ -n "$usable" ]; then fact connection "$($usable -c "$2" "$3" "$4" 2>&1 | tail -n 1)"; fi;
for command in {BIN_DIR}/windlass {PREFIX}/bin/windlass; do
  if [ -x $command ] && [ ! -e {PREFIX / UNFINISHED} ]; then
    fact windlass $command; fact release "$($command version 2>&1 | head -n 1)"; break;
  fi;
done;
fact time "$(date +%s)"
"""


@dataclass(frozen=True, slots=True)
class Needs:
    """What the cluster and the options require of every machine. `config` is a path there, or ''."""

    release: str
    server: str
    config: str
    service: bool


@dataclass(frozen=True, slots=True)
class Facts:
    """What a machine has. `pythons` has each version's best path. `windlass` is that command's path, or ''."""

    system: str
    machine: str
    glibc: str
    has: frozenset[str]
    pythons: Mapping[str, str]
    windlass: str
    release: str
    unreachable: str
    source: str
    """The address from which it connects to the API server."""
    free_mib: int | None
    clock_difference_seconds: float

    @property
    def platforms(self) -> list[Platform]:
        """The platforms whose wheels it can use, the best first. Raises ConfigError for an unsupported machine."""
        preferred = Platform.parse(self.machine, NEEDED_PYTHON, self.glibc)
        versions = [NEEDED_PYTHON] if NEEDED_PYTHON in self.pythons else []
        if _minor(self.glibc) >= _minor(LATER_PYTHON_GLIBC):
            versions += sorted(_later_pythons(self))
        return [replace(preferred, python=version) for version in versions]


def needs_sudo(session: Session) -> bool:
    """Return whether the user is not root. Raises MachineError unless sudo then works without a password."""
    if "windlass-fact uid=0" in session.run('echo; echo "windlass-fact uid=$(id -u)"'):
        return False
    try:
        session.run("true", sudo=True)
    except MachineError as error:
        raise MachineError(f"log in as root, or as a user whose sudo needs no password: {error}") from None
    return True


def read_facts(session: Session, needs: Needs, *, sudo: bool) -> Facts:
    """Query the machine. Raises MachineError."""
    server = urlsplit(needs.server)
    arguments = [PYTHON_VERSION, CONNECT, server.hostname or "", str(server.port or 443), needs.config]
    return parse_facts(session.run(SCRIPT, arguments, sudo=sudo), time.time())


def parse_facts(lines: list[str], now: float) -> Facts:
    """Return the facts in the script's output. Raises MachineError if it has none."""
    pairs = [(found[1], found[2]) for found in map(LINE.fullmatch, lines) if found]
    values = dict(pairs)
    if not values.get("time", "").isdigit():
        raise MachineError("the machine did not run the check; its account must have a POSIX shell")
    pythons: dict[str, str] = {}
    for key, value in pairs:
        if key == "python" and re.match(r"3\.\d+ ", value):
            version, _, path = value.partition(" ")
            pythons.setdefault(version, path)
    free_kib = values.get("free", "")
    connection = values.get("connection", "")
    is_connected = connection.startswith(SOURCE)
    return Facts(
        system=values.get("system", ""),
        machine=values.get("machine", ""),
        glibc=values.get("glibc", "").removeprefix("glibc "),
        has=frozenset(value for key, value in pairs if key == "has"),
        pythons=pythons,
        windlass=values.get("windlass", ""),
        release=values.get("release", "").removeprefix("windlass "),
        unreachable="" if is_connected else connection,
        source=connection.removeprefix(SOURCE) if is_connected else "",
        free_mib=int(free_kib) >> 10 if free_kib.isdigit() else None,
        clock_difference_seconds=int(values["time"]) - now,
    )


def find_problems(facts: Facts, needs: Needs) -> Iterator[str]:
    """Yield all that keeps the machine from becoming a node, each with its remedy. Pure."""
    if facts.system != "Linux":
        yield f"it runs {facts.system}, and a node needs Linux"
        return
    if not facts.windlass:
        yield from _installation_problems(facts)
    elif facts.release != needs.release:
        yield (
            f"{facts.windlass} is Windlass {facts.release}, but this machine has {needs.release}; if it is a node of "
            "this cluster, run `windlass upgrade`, and otherwise uninstall Windlass there"
        )
    missing = {program: package for program, package in PROGRAMS.items() if program not in facts.has}
    if missing:
        yield f"it lacks {' and '.join(missing)}; {_install_hint(facts, *missing.values())}"
    if needs.service and "systemd" not in facts.has:
        yield "it does not run systemd; pass --no-service, and have its init system run `windlass up --foreground`"
    if needs.config and "config" not in facts.has:
        yield f"it lacks the configuration file {needs.config}; copy that file there, with the files that it names"
    if facts.unreachable:
        yield f"it cannot connect to {needs.server} ({facts.unreachable}); open that port, or pass another --server"
    if abs(facts.clock_difference_seconds) > MAX_CLOCK_DIFFERENCE_SECONDS:
        yield (
            f"its clock differs from this machine's by {abs(facts.clock_difference_seconds) / 60:.0f} minutes, which "
            "makes certificates invalid; set the clocks"
        )


def _installation_problems(facts: Facts) -> Iterator[str]:
    if not facts.glibc:
        yield "it lacks glibc, which the libraries of Windlass need; use a supported distribution"
        return
    try:
        platforms = facts.platforms
    except ConfigError as error:
        yield str(error)
        return
    if not platforms:
        yield _python_problem(facts)
    if facts.free_mib is not None and facts.free_mib < NEEDED_MIB:
        yield f"{PREFIX.parent} has {facts.free_mib} MiB free; Windlass needs {NEEDED_MIB}"


def _python_problem(facts: Facts) -> str:
    problem = f"it lacks Python {NEEDED_PYTHON}"
    if facts.pythons:
        problem += f", and has only {' and '.join(facts.pythons)}"
    if _later_pythons(facts):
        problem += f" (a later version needs glibc {LATER_PYTHON_GLIBC} for the library orjson, not {facts.glibc})"
    return f"{problem}; install its distribution's python{NEEDED_PYTHON}, or run `{INSTALL_PYTHON}` there"


def _later_pythons(facts: Facts) -> list[str]:
    return [version for version in facts.pythons if _minor(version) > _minor(NEEDED_PYTHON)]


def _minor(version: str) -> int:
    return int(version.partition(".")[2])


def _install_hint(facts: Facts, *packages: str) -> str:
    manager = next((name for name in MANAGERS if name in facts.has), None)
    if manager is None:
        return f"install the equivalent of Debian's {' and '.join(packages)}"
    return f"run `{install_command(*packages, manager=manager)}` there"
