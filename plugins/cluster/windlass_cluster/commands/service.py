"""`windlass service`: a systemd unit that starts the cluster at boot."""

import os
import re
import shlex
import subprocess
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

import click

from windlass.certificates import write_private
from windlass.cli.local.command_lines import WINDLASS
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import warn
from windlass.cli.local.processes.environment import running_environment, settings_in
from windlass.cli.options import data_dir_option
from windlass.errors import ConfigError, WindlassError
from windlass.files import write_atomically
from windlass_cluster.cluster import Cluster
from windlass_cluster.lifecycle.sequence import stop_keeping_pods
from windlass_cluster.planning.drivers import Drivers, drivers_of
from windlass_cluster.processes import ProcessTable

UNIT_DIRECTORY = Path("/etc/systemd/system")
BOOTED = Path("/run/systemd/system")
SYSTEMCTL_SECONDS = 1800
"""`start` waits for `windlass up`, which gives each of its processes five minutes."""
MARK = "# Written by `windlass service install`. Put changes in a drop-in: systemctl edit"
UNIT = """{mark} {name}
[Unit]
Description=Windlass
Wants=network-online.target{units}
After=network-online.target{units}
RequiresMountsFor={data_dir}
StartLimitIntervalSec=0

[Service]
Type=notify
ExecStart={start}
ExecReload={reload}
{environment}EnvironmentFile=-{environment_file}
Restart=on-failure
RestartSec=5
TimeoutStartSec=infinity
TimeoutStopSec=180
WatchdogSec=300
# Containers outlive the unit, and the next start adopts them.
KillMode=process
OOMPolicy=continue
Delegate=yes
TasksMax=infinity
LimitNOFILE=1048576

[Install]
WantedBy=multi-user.target
"""


def _check_name(_ctx: click.Context, _param: click.Parameter, value: str) -> str:
    if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,99}", value):
        raise click.BadParameter("expected letters, digits, '-', '_' and '.'")
    return value.removesuffix(".service") + ".service"


name_option = click.option(
    "--name",
    default="windlass",
    show_default=True,
    callback=_check_name,
    help="Name of the unit. Each cluster needs its own.",
)


@click.group()
def service() -> None:
    """Run this machine's cluster or node as a systemd service."""


@service.command()
@name_option
@click.option("--print", "print_only", is_flag=True, help="Print the unit and change nothing.")
@data_dir_option
def install(name: str, data_dir: DataDir, *, print_only: bool) -> None:
    """Write, enable and start a unit for the cluster that `up` or `join` created. Pods keep running."""
    cluster = Cluster.load(data_dir)
    if cluster is None:
        raise ConfigError(f"no cluster in {data_dir.root}; run `windlass up` or `windlass join` first")
    processes = ProcessTable(data_dir.run, data_dir.logs)
    before = running_environment(processes)
    environment = {**before, **os.environ}
    if "PATH" in before:  # a PATH from sudo may lack the programs that the cluster has found
        environment["PATH"] = before["PATH"]
    settings = settings_in(environment)
    text = unit_text(name, cluster, data_dir, environment)
    lines = _environment_lines(settings)
    if print_only:
        click.echo(text, nl=False)
        click.echo(f"Set in {_environment_file(name)}: {', '.join(sorted(settings))}", err=True)
        return
    path = _own_unit(name, data_dir)
    if not path.exists() and _systemctl("show", "--property=FragmentPath", "--value", name).strip():
        raise ConfigError(f"systemd already has a unit named {name}; choose another with --name")
    file = _environment_file(name)
    if not before and file.exists():  # only the file still has the cluster's settings
        saved_lines = {line.partition("=")[0]: line for line in file.read_text().splitlines(keepends=True)}
        lines = saved_lines | lines
    write_private(file, "".join(lines.values()).encode())
    write_atomically(path, text, mode=0o644, sync=True)
    _systemctl("daemon-reload")
    _systemctl("enable", name)
    if _systemctl("show", "--property=ActiveState", "--value", name).strip() != "active":
        if processes.running():  # they belong to a login session, and must start again in the unit
            stop_keeping_pods(cluster, data_dir, processes)
            processes.disconnect()
        _start(name, data_dir, before)
    click.echo(f"{path} is enabled and running")


def _start(name: str, data_dir: DataDir, before: Mapping[str, str]) -> None:
    """Start the unit. If that fails, a cluster that was running is started again in its environment `before`."""
    try:
        _systemctl("start", name)
    except WindlassError as error:
        if not before:
            raise
        _systemctl("disable", "--now", name)
        up = subprocess.run([*WINDLASS, "up", "--data-dir", str(data_dir.root)], env=before, check=False)  # noqa: S603
        state = "`windlass up` failed too" if up.returncode else "the cluster runs as before"
        raise WindlassError(f"{error}\nThe unit is disabled, and {state}. See `journalctl -u {name}`") from error


@service.command()
@name_option
@data_dir_option
def uninstall(name: str, data_dir: DataDir) -> None:
    """Stop, disable and delete the unit. Pods keep running until `windlass down`."""
    path = _own_unit(name, data_dir)
    if not path.exists():
        click.echo(f"{path} does not exist")
        return
    _systemctl("disable", "--now", name)
    path.unlink()
    _environment_file(name).unlink(missing_ok=True)
    _systemctl("daemon-reload")
    click.echo(f"{path} is removed. Pods keep running: `windlass up` adopts them, `windlass down` stops them")


def report_outdated_units(data_dir: DataDir) -> None:
    """Warn of the units that would start an old copy of this cluster at the next boot, or an empty one."""
    if not data_dir.cluster_file.exists():
        return
    for path in sorted(UNIT_DIRECTORY.glob("*.service")):
        directory = _data_dir_of(path)
        if directory is None or directory == data_dir.root:
            continue
        if data_dir.is_copy_of(directory) or not os.path.lexists(directory):
            warn(
                f"{path} starts Windlass in {directory}. If the cluster has moved from there, run `windlass service "
                f"uninstall --name {path.stem} --data-dir {directory}`, and install the service again"
            )


def report_other_installation(data_dir: DataDir) -> None:
    """Warn of a unit that would start this cluster from another environment, and so perhaps an earlier release."""
    programs = str(Path(WINDLASS[0]).parent)
    for path in sorted(UNIT_DIRECTORY.glob("*.service")):
        if _data_dir_of(path) != data_dir.root:
            continue
        found = re.search(r"^ExecStart=(.+)$", path.read_text(), re.MULTILINE)
        python = Path(shlex.split(found[1])[0].replace("%%", "%")) if found else None
        if python and str(python.parent) != programs:
            warn(
                f"{path} would start Windlass with {python} again. Run `{programs}/windlass service install "
                f"--name {path.stem} --data-dir {data_dir.root}`, and then `systemctl restart {path.stem}`"
            )


def _data_dir_of(unit: Path) -> Path | None:
    """Return the data directory of a unit that `install` wrote, and None for any other."""
    with suppress(OSError, ValueError):
        text = unit.read_text()
        found = re.search(r"^RequiresMountsFor=(.+)$", text, re.MULTILINE)
        if found and text.startswith(MARK):
            return Path(shlex.split(found[1])[0].replace("%%", "%"))
    return None


def unit_text(name: str, cluster: Cluster, data_dir: DataDir, environment: Mapping[str, str]) -> str:
    """Return the unit file. Raises ConfigError for a path that a unit cannot express."""
    if re.search(r"""["'\\$]""", WINDLASS[0]):
        raise ConfigError(f"systemd cannot run {WINDLASS[0]}; install Windlass in a path without quotes, \\ or $")
    drivers = Drivers.recall(data_dir)
    units = [unit for kind in drivers_of(cluster) for unit in drivers.of(kind, cluster).systemd_units]
    variable = drivers.of_runtime(cluster).endpoint_variable
    endpoint = environment.get(variable, "")
    return UNIT.format(
        mark=MARK,
        name=name,
        units="".join(f" {unit}" for unit in units),
        data_dir=_quoted(str(data_dir.root)),
        start=_command(data_dir, "up", "--foreground"),
        reload=_command(data_dir, "builtin:restart"),  # a plugin may have a command `restart`
        environment=f"Environment={_quoted(f'{variable}={endpoint}')}\n" if endpoint else "",
        environment_file=_environment_file(name),
    )


def _environment_file(name: str) -> Path:
    """Return the private file for the unit's variables. Every user can read the unit itself."""
    return UNIT_DIRECTORY / f"{name}.env"


def _environment_lines(settings: Mapping[str, str]) -> dict[str, str]:
    """Return the line of each variable in an EnvironmentFile. Raises ConfigError, which does not show the value."""
    lines = {}
    for name, value in settings.items():
        if not value.isprintable():
            raise ConfigError(f"${name} has a control character, which systemd cannot pass on")
        escaped = re.sub(r'["\\`$]', r"\\\g<0>", value)
        lines[name] = f'{name}="{escaped}"\n'
    return lines


def _command(data_dir: DataDir, *words: str) -> str:
    return " ".join(_quoted(word).replace("$", "$$") for word in (*WINDLASS, *words, "--data-dir", str(data_dir.root)))


def _quoted(word: str) -> str:
    if not word.isprintable():
        raise ConfigError(f"{word!r} has a control character, which a systemd unit cannot contain")
    escaped = word.replace("\\", "\\\\").replace('"', '\\"').replace("%", "%%")
    return escaped if re.fullmatch(r"[\w/.=:-]+", word) else f'"{escaped}"'


def _own_unit(name: str, data_dir: DataDir) -> Path:
    """Return the unit's path. Raises ConfigError if it cannot be written, or belongs to something else."""
    if not BOOTED.is_dir():
        raise ConfigError("this machine does not run systemd; have its init system run `windlass up --foreground`")
    if os.geteuid() != 0:
        raise ConfigError("only root can change systemd's units; run this command with sudo")
    path = UNIT_DIRECTORY / name
    if path.is_symlink() or (path.exists() and not path.read_text(errors="replace").startswith(MARK)):
        raise ConfigError(f"{path} was not written by `windlass service install`; remove it, or choose another --name")
    if path.exists() and _command(data_dir, "up").partition(" --data-dir ")[2] + "\n" not in path.read_text():
        raise ConfigError(f"{path} runs a cluster in another data directory; pass its --data-dir, or another --name")
    return path


def _systemctl(*words: str) -> str:
    command = ["systemctl", *words]
    try:
        done = subprocess.run(  # noqa: S603
            command, capture_output=True, text=True, check=False, timeout=SYSTEMCTL_SECONDS
        )
    except subprocess.TimeoutExpired:
        message = f"{' '.join(command)} did not finish within {SYSTEMCTL_SECONDS} s; see `systemctl list-jobs`"
        raise WindlassError(message) from None
    if done.returncode:
        raise WindlassError(f"systemctl {' '.join(words)} failed: {done.stderr.strip()}")
    return done.stdout
