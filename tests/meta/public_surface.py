"""Describe what programs and users can depend on: names, signatures, hooks, plugins, commands and settings.

At a release, `python -m tests.meta.public_surface` replaces `public_surface.json` with its surface. An entry
maps a name to None, or to its parameters: `name` is required, `name=` is optional, `*` starts the keyword-only ones.
"""

import ast
import dataclasses
import enum
import inspect
import json
import pkgutil
import re
from annotationlib import Format, get_annotations
from importlib import import_module, metadata
from pathlib import Path

import click
import marshmallow
import pluggy

from windlass.signatures import signature_of
from windlass.version import OWN_DISTRIBUTION

RECORD = Path(__file__).with_suffix(".json")
REMOVED = RECORD.with_name("removed.txt")
PACKAGES = [f"windlass.{name}" for name in ("plugin.interfaces", "plugin.hostfs", "testing.conformance", "objects")]
PACKAGES += ["windlass_kinds.objects", "windlass_hostlib.hostnet"]
MODULES = ["kinds", "client", "apis.resources", "commands", "documents", "operators", "plugin.reports", "typed"]
MODULES += ["caches"]
MODULES += [f"plugin.{name}" for name in ("apiserver", "contexts", "formats", "node_workers", "traces")]
MODULES += [
    "errors",
    "aio",
    "backoff",
    "clock",
    "logs",
    "tls",
    "client.manifests",
    "client.rollout",
    "testing.reader",
    "testing.replay",
]
MODULES += [
    f"testing.{name}" for name in ("cluster", "simulation", "clock", "proxy", "policy", "dockerd", "zookeeper", "netns")
]
PLUGIN_MODULES = ["windlass_dashboard", "windlass_diagnosis", "windlass_scheduler.offline", "windlass_hostlib.kubelet"]
PLUGIN_MODULES += ["windlass_cluster.backup_contents", "windlass_images.public", "windlass_cli.public"]
PLUGIN_MODULES += ["windlass_oci.content", "windlass_oci.platforms", "windlass_oci.pulls", "windlass_hostlib.workers"]
PLUGIN_MODULES += ["windlass_runtime.executor", "windlass_cluster.wheelhouse"]
PLUGIN_MODULES += ["windlass_cluster.join_tokens", "windlass_cluster.clear_text", "windlass_cli.draining"]
REEXPORTING = ("windlass.objects", "windlass_kinds.objects")
INTERNAL = {
    ("windlass.aio", "heartbeat"),
    ("windlass_kinds.objects.volumes", "PROVISIONER_FINALIZER"),
    ("windlass.plugin.hostfs.cgroup_files", "CGROUPS"),
    ("windlass.plugin.hostfs.cgroup_files", "PROC"),
    ("windlass.plugin.hostfs.cgroup_files", "container_groups"),
    ("windlass.plugin.hostfs.cgroup_files", "number_of"),
    ("windlass.plugin.hostfs.cgroup_files", "read_number"),
    ("windlass.plugin.hostfs.cgroup_files", "read_text"),
    ("windlass.plugin.hostfs.files", "sync_file"),
    ("windlass.plugin.hostfs.log_rotation", "BACKUPS"),
    ("windlass.plugin.hostfs.log_rotation", "MAX_BYTES"),
    ("windlass_hostlib.hostnet.firewall", "nftables_port_advice"),
    ("windlass.plugin.interfaces.proxy", "STANDBY_NODES"),
    ("windlass.plugin.interfaces.proxy", "balancer_records"),
    ("windlass.testing.conformance.runtime_devices", "RuntimeDevicesConformance"),
}
"""Names in public modules that only built-in code uses. They are neither documented nor frozen."""
REFERENCE_PAGES = ("docs/reference/plugin_types.md", "docs/reference/supporting_names.md")
SHOWN_IMPORT = re.compile(
    r"^\s*from (windlass(?:(?:_kinds|_hostlib|_oci|_runtime|_scheduler|_cluster|_cli|_images)?\.[\w.]+|_dashboard|_diagnosis)?) import (\([^)]*\)|.*)",
    re.MULTILINE,
)


def parameters(function):
    try:
        signature = signature_of(function)
    except TypeError, ValueError:
        return None
    found = []
    for one in signature.parameters.values():
        if one.kind in (one.KEYWORD_ONLY, one.VAR_POSITIONAL) and "*" not in found:
            found.append("*")
        if one.kind in (one.VAR_POSITIONAL, one.VAR_KEYWORD):
            found.append("*args=" if one.kind is one.VAR_POSITIONAL else "**kwargs=")
        else:
            found.append(one.name + "=" * (one.default is not one.empty))
    return " ".join(found)


def describe(module, name):
    """Yield the entries of one importable name: itself and, for a class, its public members. Nothing if it is missing."""
    key = f"import {module}:{name}"
    try:
        value = getattr(__import__(module, fromlist=[name]), name)
    except ImportError, AttributeError:
        return
    is_ours = getattr(value, "__module__", "").startswith("windlass")
    # The signatures of these classes are Python's, and differ between its versions.
    is_standard = getattr(value, "_is_protocol", False) or isinstance(value, enum.EnumType)
    yield key, parameters(value) if is_ours and callable(value) and not is_standard else None
    if not (is_ours and inspect.isclass(value)):
        return
    for base in reversed([one for one in value.__mro__ if one.__module__.startswith("windlass")]):
        for member in (*get_annotations(base, format=Format.STRING), *vars(base)):
            if not member.startswith(("_", "test_")):
                method = vars(base).get(member)
                method = getattr(method, "__func__", method)
                yield f"{key}.{member}", parameters(method) if inspect.isfunction(method) else None


def exported(module):
    """Return `__all__`, or else the public names that the module defines or, in `REEXPORTING`, imports."""
    if hasattr(module, "__all__"):
        return module.__all__
    if module.__name__.startswith(REEXPORTING):
        return [name for name, value in vars(module).items() if name[0] != "_" and not inspect.ismodule(value)]
    names = []
    for node in ast.parse(inspect.getsource(module)).body:
        targets = getattr(node, "targets", [getattr(node, "target", node)])
        if isinstance(node, ast.TypeAlias):
            targets = [node.name]
        targets = [element for one in targets for element in getattr(one, "elts", [one])]  # `A, B = ...`
        names += [getattr(one, "id", None) or getattr(one, "name", "_") for one in targets]
    return [name for name in names if name[0] != "_" and name not in ("log", "logger") and len(name) > 1]


def importable_names():
    modules = ["windlass", *PLUGIN_MODULES]
    modules += [*(f"windlass.{name}" for name in MODULES), *PACKAGES]
    for package in PACKAGES:
        modules += [found.name for found in pkgutil.iter_modules(import_module(package).__path__, f"{package}.")]
    return {(module, name) for module in modules for name in exported(import_module(module))} - INTERNAL


def typed_names():
    """Return the generated names of `windlass.typed`, which the reference does not list."""
    return {("windlass.typed", name) for name in import_module("windlass.typed.built_in").__all__}


def shown_imports(root):
    """Return every (module, name) that the docs, templates and examples import."""
    files = [root / "README.md", *root.glob("docs/**/*.md"), *root.glob("core/windlass/cli/templates/**/*.tmpl")]
    files += [*root.glob("examples/**/*.py"), *root.glob("examples/**/*.md")]
    return imports_in(files)


def imports_in(files):
    found = (match for path in files for match in SHOWN_IMPORT.findall(path.read_text()))
    return {(module, name) for module, names in found for name in re.findall(r"\w+", re.sub(r"#.*| as \w+", "", names))}


def listed_names(page):
    """Return every (module, name) on a reference page: in a heading, a table's first column, or a list of names."""
    found = set()
    for section in re.sub(r"(?ms)^```.*?^```", "", page).split("\n## ")[1:]:
        module = re.match(r"`([\w.]+)`\n", section)
        if module is None:
            continue
        names = re.findall(r"(?m)^### `(?:\w+\.)*(\w+)`$", section)
        introduction = section[module.end() :].partition("\n### ")[0]
        names += re.findall(r"(?m)^\| `(\w+)` \|", introduction)
        for paragraph in map(str.strip, introduction.split("\n\n")):
            if paragraph.startswith("Re-exports") or re.fullmatch(r"(`\w+`,?\s*)+", paragraph):
                names += re.findall(r"`(\w+)`", paragraph)
        found |= {(module[1], name) for name in names}
    return found


def documented_names(root):
    """Return every (module, name) that the manual lists as stable."""
    return {name for page in REFERENCE_PAGES for name in listed_names((root / page).read_text())}


def settings(prefix, schema):
    for name, field in schema.fields.items():
        key = f"{prefix}.{field.data_key or name}"
        yield key, None
        inner = getattr(field, "value_field", None) or getattr(field, "inner", None) or field
        if isinstance(inner, marshmallow.fields.Nested):
            yield from settings(key, inner.schema)


def plugins():
    for entry_point in metadata.distribution(OWN_DISTRIBUTION).entry_points:
        yield f"entry-point {entry_point.group} {entry_point.name}", None
        if entry_point.group != "windlass":
            continue
        module = entry_point.load()
        if hasattr(module, "add_hooks"):  # its other hooks rely on that call
            module.add_hooks(pluggy.PluginManager("windlass"))
        for hook, function in vars(module).items():
            if hook == "register_config_schema":
                yield from settings(f"setting plugins.config.{function()['section']}", function()["schema"]())
            elif hook.startswith("register_") and hasattr(function, "windlass_impl"):
                for one in () if inspect.isgeneratorfunction(function) else function():  # a wrapper needs pluggy
                    name = getattr(one, "name", None) or f"{one.group}/{one.version}/{one.kind}"
                    yield f"registration {entry_point.name} {hook} {name}", None


def commands(command, path="windlass"):
    arguments = [one for one in command.params if isinstance(one, click.Argument)]
    required = [one.opts[-1] for one in command.params if one.required and one not in arguments]
    yield f"command {path}", " ".join([*(one.name + "=" * (not one.required) for one in arguments), "*", *required])
    for option in (one for one in command.params if one not in arguments):
        for flag in (*option.opts, *option.secondary_opts):
            yield f"option {path} {flag}", None
            yield from ((f"option {path} {flag}={choice}", None) for choice in getattr(option.type, "choices", ()))
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            yield from commands(command.get_command(context, name), f"{path} {name}")


def surface(names):
    """Return the installed Windlass' surface. `names` are the (module, name) pairs to describe."""
    from windlass.cli.main import cli
    from windlass.config import PluginsConfig
    from windlass.plugin import hookspecs

    entries = dict(entry for module, name in sorted(names) for entry in describe(module, name))
    hooks = {name: spec for name, spec in vars(hookspecs).items() if hasattr(spec, "windlass_spec")}
    entries |= {f"hook {name}": parameters(spec) for name, spec in hooks.items()}
    entries |= {f"setting plugins.{field.name}": None for field in dataclasses.fields(PluginsConfig)}
    return entries | dict(plugins()) | dict(commands(cli))


def write(entries):
    RECORD.write_text(json.dumps(entries, indent=0, sort_keys=True) + "\n")


if __name__ == "__main__":
    checkout = Path(__file__).parents[2]
    public_names = importable_names() | typed_names() | shown_imports(checkout) | documented_names(checkout)
    write(surface(public_names))
