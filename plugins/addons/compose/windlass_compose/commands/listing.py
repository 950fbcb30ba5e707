"""The commands that only print: `compose ps`, `ls`, `port`, `config` and `version`."""

import json
import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from typing import Any

import click

from windlass import ForbiddenError, Obj, WindlassError, __version__
from windlass.apis.resources import PODS
from windlass.commands import Scope, align_rows
from windlass.documents import to_yaml
from windlass.objects import labels_of
from windlass_compose.commands.options import flag, ignored, rejected, services_argument, value
from windlass_compose.commands.selection import with_dependencies
from windlass_compose.commands.target import Target, report
from windlass_compose.guard.reports import warning_of
from windlass_compose.markers import PROJECT_LABEL
from windlass_compose.status import WORKLOADS, Container, Service, describe, recorded_exit_codes

COMPOSE_VERSION = "5.5.1"
"""The release whose behaviour is followed. Scripts compare it with the version that they need."""
_FIELD = re.compile(r"\{\{\s*(json\s+)?\.(\w*)\s*\}\}")
format_option = value("--format form", "FORMAT", "table, json, or a template such as {{.Name}}.", default="table")


@click.command("ps")
@flag("-a --all everything", "Include containers that do not run.")
@flag("-q --quiet", "Print only the IDs of containers.")
@flag("--services only_services", "Print only the names of services.")
@value("--status states", "STATE", "Only created, running, restarting or exited. Repeatable.", multiple=True)
@value("--filter filters", "status=STATE", "The same as --status.", multiple=True)
@format_option
@ignored("--no-trunc --orphans")
@services_argument
@click.pass_obj
def ps_command(target: Target, /, names: Sequence[str], states: Sequence[str], form: str, **given: Any) -> None:
    """List containers."""
    states = [*states, *_filtered(given["filters"], "status")]
    if not states and not given["everything"]:
        states = ["running", "restarting"]
    services = target.select(names)
    for service in services:
        for warning in sorted({warning_of(container.pod) for container in service.containers} - {""}):
            report(f"warning: service {service.name} {warning}")
    rows = [_row(service, container) for service in services for container in service.containers]
    rows = [row for row in rows if not states or row["State"] in states]
    if given["quiet"]:
        _print_lines(row["ID"] for row in rows if row["ID"])
    elif given["only_services"]:
        _print_lines(dict.fromkeys(row["Service"] for row in rows))
    elif form == "json":
        _print_lines(json.dumps(row, separators=(",", ":")) for row in rows)
    else:
        _print_rows(rows, form, ("Name", "Image", "Service", "Status", "Ports"))


def _row(service: Service, container: Container) -> Obj:
    health = {"": "", "starting": " (health: starting)"}.get(container.health, f" ({container.health})")
    status = {"running": f"Up{health}", "created": "Created"}.get(container.state)
    is_removed = service.is_stopped and container.state == "exited" and not container.pod
    if is_removed and not recorded_exit_codes(service.key, service.workload):
        status = "Stopped"
    ports = service.ports if container.state == "running" else ()
    return {
        "ExitCode": container.exit_code,
        "Health": container.health,
        "ID": container.id,
        "Image": container.image,
        "Name": container.name,
        "Names": container.name,
        "Ports": ", ".join([*map(str, ports), *(service.urls if container.state == "running" else ())]),
        "Project": service.project,
        "Publishers": [
            {"URL": port.address, "TargetPort": port.target, "PublishedPort": port.published, "Protocol": port.protocol}
            for port in ports
        ],
        "Service": service.name,
        "State": container.state,
        "Status": status or f"{container.state.capitalize()} ({container.exit_code})",
    }


@click.command("ls")
@flag("-a --all everything", "Include projects that do not run.")
@flag("-q --quiet", "Print only names.")
@value("--filter filters", "name=TEXT", "Only projects with this in their name.", multiple=True)
@format_option
@click.pass_obj
def ls_command(target: Target, filters: Sequence[str], form: str, *, everything: bool, quiet: bool) -> None:
    """List projects."""
    projects = defaultdict(list)
    for obj in _visible_objects(target):
        projects[labels_of(obj)[PROJECT_LABEL], obj["metadata"]["namespace"]].append(obj)
    rows = []
    for (_, namespace), objects in sorted(projects.items()):
        services = describe(objects)
        states = Counter(container.state for service in services for container in service.containers)
        shown = [state for state in sorted(states) if everything or state in ("running", "restarting")]
        status = ", ".join(f"{state}({states[state]})" for state in shown)
        if status and all(text in services[0].project for text in _filtered(filters, "name")):
            rows.append({"Name": services[0].project, "Status": status, "Namespace": namespace})
    if quiet:
        _print_lines(row["Name"] for row in rows)
    elif form == "json":
        click.echo(json.dumps(rows, separators=(",", ":")))
    else:
        _print_rows(rows, form, ("Name", "Status", "Namespace"))


def _visible_objects(target: Target) -> list[Obj]:
    def read(scope: Scope) -> list[Obj]:
        return [obj for resource in (*WORKLOADS.values(), PODS) for obj in scope.items(resource, PROJECT_LABEL)]

    try:
        return read(target.cluster)
    except ForbiddenError as error:
        raise WindlassError(f"{error}; for your own projects, run `windlass compose -n NAMESPACE ls`") from None


def _filtered(filters: Sequence[str], key: str) -> list[str]:
    if not all(text.startswith(f"{key}=") for text in filters):
        raise click.UsageError(f"--filter takes only {key}=VALUE")
    return [text.removeprefix(f"{key}=") for text in filters]


def _print_lines(lines: Iterable[str]) -> None:
    click.echo("".join(f"{line}\n" for line in lines), nl=False)


def _print_rows(rows: Sequence[Obj], form: str, columns: Sequence[str]) -> None:
    """Print a table, or a Go template that has only fields."""
    is_table = form.startswith(("table", "pretty"))
    template = re.sub(r"^(table|pretty) *", "", form).replace(r"\t", "\t")
    if not template:
        template = "\t".join("{{." + name + "}}" for name in columns)
    fields = [name for _, name in _FIELD.findall(template) if name]
    if "{{" in _FIELD.sub("", template) or any(name not in row for row in rows for name in fields):
        raise click.UsageError("a template can have only the fields that `--format json` prints, as in {{.Name}}")

    def filled(row: Obj) -> str:
        def substitute(match: re.Match[str]) -> str:
            as_json, name = match.groups()
            content = row.get(name, row)  # {{.}} stands for the entire row
            return json.dumps(content) if as_json else str(content)

        return _FIELD.sub(substitute, template)

    if not is_table:
        _print_lines(map(filled, rows))
        return
    table = [filled(row).split("\t") for row in ({name: name.upper() for name in fields}, *rows)]
    _print_lines(line.rstrip() for line in align_rows(table))


@click.command("port")
@value("--protocol", "PROTOCOL", "tcp or udp.", default="tcp")
@ignored("--index", has_value=True)
@click.argument("service")
@click.argument("private_port", type=int)
@click.pass_obj
def port_command(target: Target, service: str, private_port: int, protocol: str) -> None:
    """Print the address on which a container's port is published."""
    target.running(service, 0)
    for port in target.services([service])[0].ports:
        if (port.target, port.protocol) == (private_port, protocol.lower()):
            click.echo(f"{port.address}:{port.published}")
            return
    raise WindlassError(f"service {service} does not publish port {private_port}/{protocol}")


@click.command("config")
@flag("-q --quiet", "Only validate the files.")
@flag("--services", "Print the names of the services.")
@flag("--volumes", "Print the names of the volumes.")
@flag("--networks", "Print the names of the networks.")
@flag("--profiles", "Print the names of the profiles.")
@flag("--images", "Print the names of the images.")
@click.option("--format", "form", type=click.Choice(["yaml", "json"]), default="yaml", help="The format of the model.")
@value("-o --output", "FILE", "Write the model to a file.", type=click.File("w", atomic=True), default="-")
@rejected("--no-interpolate --no-normalize --resolve-image-digests --hash --variables", "use `docker compose config`")
@services_argument
@click.pass_obj
def config_command(target: Target, /, names: Sequence[str], form: str, **given: Any) -> None:
    """Print the project as it is after merging its files and substituting variables."""
    target.named = names
    if given["profiles"]:
        target.options["profile"] = ["*"]
    model = target.project.model
    for warning in target.project.warnings:
        report(f"warning: {warning}")
    services = {name: model["services"][name] for name in sorted(with_dependencies(model, names or model["services"]))}
    lists = {
        "quiet": (),
        "services": services,
        "volumes": model.get("volumes", ()),
        "networks": model.get("networks", ()),
        "profiles": sorted({profile for service in services.values() for profile in service.get("profiles", ())}),
        "images": [service.get("image") or f"{model['name']}-{name}" for name, service in services.items()],
    }
    chosen = next((name for name in lists if given[name]), None)
    if chosen:
        _print_lines(lists[chosen])
        return
    # With `$` doubled, the output is a Compose file again.
    text = json.dumps(model | {"services": services}, indent=2).replace("$", "$$")
    given["output"].write(f"{text}\n" if form == "json" else to_yaml(json.loads(text)))


@click.command("version")
@flag("--short", "Print only the number.")
@click.option("-f", "--format", "form", type=click.Choice(["pretty", "json"]), default="pretty", help="The format.")
def version_command(form: str, *, short: bool) -> None:
    """Print the version of Docker Compose that Windlass follows."""
    if short:
        click.echo(COMPOSE_VERSION)
    elif form == "pretty":
        click.echo(f"Windlass {__version__}, compatible with Docker Compose version v{COMPOSE_VERSION}")
    else:
        click.echo(json.dumps({"version": f"v{COMPOSE_VERSION}"}))
