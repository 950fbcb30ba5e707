"""The plugin API: which names belong to it, and their reference.

A name of a public module belongs to it if a guide, hook, template, example or extension uses it. So do the types in
the signatures of such a name. Signatures are copied from the source.
"""

import ast
import re
import textwrap
from collections import Counter, defaultdict
from functools import cache
from importlib.util import find_spec
from pathlib import Path

from tests.meta.reference import usage
from tests.meta.reference.markdown import anchor, code, prose, table
from windlass.plugin.introspection import SPECS
from windlass.typed import built_in

ROOT = usage.ROOT
MODULES = (
    "plugin.interfaces.* client client.manifests client.rollout kinds objects objects.schedules "
    "windlass_kinds.objects.* errors clock backoff logs aio tls commands operators typed "
    "plugin.apiserver plugin.formats plugin.traces "
    "plugin.node_workers plugin.contexts plugin.hostfs.* windlass_hostlib.hostnet.* "
    "testing.cluster testing.simulation testing.conformance.* testing.conformance.store testing.reader testing.clock "
    "testing.proxy testing.policy testing.netns testing.dockerd testing.replay "
    "windlass_dashboard windlass_diagnosis windlass_images.public windlass_hostlib.workers "
    "windlass_runtime.executor windlass_cluster.join_tokens windlass_cli.draining windlass_cli.public"
)
REEXPORTING = ("windlass.objects", "windlass_kinds.objects")
RESOURCES = "windlass.apis.resources"
"""It has a constant for each built-in resource, so the page only lists them."""
TYPED_NAMES = ("ObjectList", "ObjectT", "ReadOnly")
"""The docstring of `windlass.typed` describes these, and its generated names."""
DESCRIBED_WHOLE = ("windlass", "windlass.kinds", "windlass.plugin.apiserver")
SCHEDULER = "windlass.plugin.interfaces.scheduler"
"""The introduction of this module teaches its Protocols, which plugins implement without importing them."""
SHOWN_BASES = {"windlass.kinds": ("windlass.apimachinery.schema", "ApiField")}
"""Base classes that are not public themselves, but whose arguments the public classes accept."""
FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)
ASSIGNMENTS = (ast.Assign, ast.AnnAssign, ast.TypeAlias)
SHOWN_SPECIAL_METHODS = ("__init__", "__call__", "__len__", "__iter__", "__contains__", "__getitem__")


def location(module):
    """Return the folder of a package, or the file of a module without its suffix."""
    package, *inner = module.split(".")
    return Path(find_spec(package).origin).parent.joinpath(*inner)


@cache
def modules():
    found = []
    for pattern in (one if one.startswith("windlass") else f"windlass.{one}" for one in MODULES.split()):
        if pattern.endswith("*"):
            files = location(pattern[:-2]).glob("[!_]*.py")
            found += sorted(pattern[:-1] + path.stem for path in files)
        else:
            found.append(pattern)
    return found


@cache
def parse(module):
    path = location(module)
    source = (path / "__init__.py" if path.is_dir() else path.with_suffix(".py")).read_text(encoding="utf-8")
    return ast.parse(source), source.split("\n")


def target_of(assignment):
    if isinstance(assignment, ast.TypeAlias):
        return assignment.name
    return assignment.targets[0] if isinstance(assignment, ast.Assign) else assignment.target


def definitions(parent):
    """Return the (node, docstring) of each name that a module or class defines. A string may follow an assignment."""
    found = {}
    for node, following in zip(parent.body, [*parent.body[1:], None], strict=False):
        if isinstance(node, (*FUNCTIONS, ast.ClassDef)):
            if not any(getattr(one, "attr", "") == "setter" for one in node.decorator_list):
                found[node.name] = node, ast.get_docstring(node)
        elif isinstance(node, ASSIGNMENTS):
            target = target_of(node)
            documented = isinstance(following, ast.Expr) and isinstance(following.value, ast.Constant)
            for one in getattr(target, "elts", [target]):
                found[getattr(one, "id", "_")] = node, following.value.value if documented else None
    return found


def imports(module):
    """Return the source of each imported name. One that is imported on first use stands under `if TYPE_CHECKING`."""
    body = [inner for one in parse(module)[0].body for inner in (one.body if isinstance(one, ast.If) else [one])]
    nodes = (one for one in body if isinstance(one, ast.ImportFrom) and "windlass" in one.module)
    return {alias.asname or alias.name: (node.module, alias.name) for node in nodes for alias in node.names}


def exported(module):
    own = definitions(parse(module)[0])
    if module.startswith(REEXPORTING) and list(own) == ["__all__"]:
        return list(imports(module))  # in this order, related names stay together
    if "__all__" in own:
        return ast.literal_eval(own["__all__"][0].value)
    return [name for name in own if name[0] != "_" and name not in ("log", "logger") and len(name) > 1]


def origin(module, name):
    return origin(*imports(module)[name]) if name in imports(module) else (module, name)


def declaration(module, node):
    """Return an assignment, or the decorators and header of a function or class."""
    first, last = node.lineno, node.end_lineno
    if hasattr(node, "body"):
        first, last = min(one.lineno for one in (node, *node.decorator_list)), max(first, node.body[0].lineno - 1)
        if "overload" in map(ast.unparse, node.decorator_list):  # its body is on the header's last line
            last = node.end_lineno
    text = textwrap.dedent("\n".join(parse(module)[1][first - 1 : last]))
    return re.sub(r"  # (noqa|type):.*|^@(abstractmethod|cache|lru_cache).*\n", "", text).rstrip().removesuffix(":")


def signatures(module, parent, function):
    """Return a method's overloads, and its own header unless they show all of its parameters."""
    same_name = [one for one in parent.body if getattr(one, "name", "") == function.name]
    overloads = [declaration(module, one) for one in same_name if "overload" in map(ast.unparse, one.decorator_list)]
    shown = [text.removesuffix(": ...") for text in overloads]
    if not shown or any("Unpack[" in text for text in shown):
        shown.append(declaration(module, function))
    return "\n".join(shown)


def describe_class(module, node):
    members = {
        name: found
        for name, found in definitions(node).items()
        if name in SHOWN_SPECIAL_METHODS or not name.startswith(("_", "test_"))
    }
    attributes = {
        name: found for name, found in members.items() if not isinstance(found[0], (*FUNCTIONS, ast.ClassDef))
    }
    header = [declaration(module, one) for one, _ in attributes.values()]
    if constructor := members.pop("__init__", None):
        header.append(declaration(module, constructor[0]))
    body = textwrap.indent("\n".join(header), "    ")
    yield code(declaration(module, node) + (f":\n{body}" if body else ""), "python")
    yield from (prose(ast.get_docstring(node)), prose(constructor and constructor[1]))
    if described := [(f"`{name}`", text) for name, (_, text) in attributes.items() if text]:
        yield table(("Attribute", "Description"), described)
    for name, (member, text) in members.items():
        if name not in attributes:
            yield from (code(signatures(module, node, member), "python"), prose(text))


def title(module, name):
    return f"`{module.rpartition('.')[2]}.{name}`"


@cache
def homes():
    """Return the (module, name) under which each definition is listed: its own module if that is public."""
    public, found = modules(), {}
    for module in (*public, "windlass"):
        for name in exported(module):
            source, original = origin(module, name)
            found.setdefault((source, original), (source, original) if source in public else (module, name))
    return found


@cache
def classes():
    """Return the title of each public class whose name is unique."""
    found = [(name, title(module, name)) for module, name in homes().values() if re.fullmatch(r"([A-Z][a-z]+)+", name)]
    counts = Counter(name for name, _ in found)
    return {name: heading for name, heading in found if counts[name] == 1}


@cache
def api():
    """Return (where, excerpt) for each definition that a guide, hook, template, example or extension uses."""
    hooks = {classes().get(name) for spec in SPECS.values() for name in re.findall(r"`(\w+)`", spec.__doc__)}
    uses = defaultdict(list)
    for (module, name), found in usage.examples().items():
        if module in ("windlass", *modules()):
            uses[origin(module, name)] += found
    for key, home in homes().items():
        if guide := usage.linked_anchors().get(anchor(title(*home))):
            uses[key].append((guide, ""))
        if title(*home) in hooks:
            uses[key].append(("[plugin_hooks.md](plugin_hooks.md)", ""))
    return {key: next((use for use in uses[key] if use[1]), uses[key][0]) for key in homes() if uses[key]}


def is_protocol(key):
    return any(ast.unparse(base).startswith("Protocol") for base in getattr(definition(*key)[0], "bases", ()))


def signature_parts(node):
    """Yield the expressions that name types in a function, a class's public members, or an alias."""
    if isinstance(node, FUNCTIONS):
        yield from (argument.annotation for argument in ast.walk(node.args) if isinstance(argument, ast.arg))
        yield node.returns
        return
    if not isinstance(node, ast.ClassDef):
        yield from [node.value] if isinstance(node, ASSIGNMENTS) else []
        return
    yield from node.bases
    for name, (member, _) in definitions(node).items():
        if name.startswith("_") and name not in SHOWN_SPECIAL_METHODS:
            continue
        if isinstance(member, FUNCTIONS):
            yield from signature_parts(member)
        elif isinstance(member, ast.AnnAssign):
            yield member.annotation


def mentioned(key):
    """Return the definitions that the signatures of a definition name, also inside quotes."""
    parts = (ast.unparse(part) for part in signature_parts(definition(*key)[0]) if part)
    names = sorted({name for part in parts for name in re.findall(r"\w+", part)})
    origins = (origin(key[0], name) for name in names)
    return [(source, name) for source, name in origins if name in definitions(parse(source)[0])]


@cache
def described():
    """Return (where, excerpt) for each definition that gets a full entry.

    Those are the used ones, and every public type in their signatures or in the fields of such a type.
    """
    pending = [origin(module, name) for module in DESCRIBED_WHOLE for name in exported(module)]
    pending += (key for key in homes() if key[0] == SCHEDULER and is_protocol(key))
    found = dict.fromkeys(pending, ("", "")) | api()
    pending = list(found)
    for key in pending:  # it grows
        for other in mentioned(key):
            if other in homes() and other not in found:
                found[other] = (f"`{homes()[key][1]}`", "")
                pending.append(other)
    return {key: found[key] for key in homes() if key in found}


def public_names():
    """Return each (module, name) by which a part of the plugin API can be imported."""
    names = {(module, name) for module in ("windlass", *modules()) for name in exported(module)}
    found = {name for name in names if origin(*name) in described()}
    found.update((RESOURCES, name) for name in exported(RESOURCES))
    found.update(("windlass.typed", name) for name in (*TYPED_NAMES, *built_in.__all__))
    return found


def definition(source, original):
    return definitions(parse(source)[0])[original]


def describe_name(key, shown):
    """`shown` collects the excerpts that the page has, so that none is repeated."""
    (source, original), (module, name) = key, homes()[key]
    node, text = definition(source, original)
    yield f"### {title(module, name)}"
    if module != "windlass" and name in exported("windlass") and origin("windlass", name) == key:
        yield "Also exported by `windlass`."
    if isinstance(node, ast.ClassDef):
        yield from describe_class(source, node)
    else:
        yield from (code(declaration(source, node).replace(original, name, 1), "python"), prose(text))
    where, excerpt = described()[key]
    if excerpt and excerpt not in shown and not where.startswith("["):  # a guide's code is a click away
        shown.add(excerpt)
        yield from (f"Example, from {where}:", code(excerpt, "python"))
    elif where:
        yield f"Used in {where}."


def by_module(keys):
    """Yield each public module that is the home of some of these definitions, with them."""
    for module in ("windlass", *modules()):
        if own := [key for key in keys if homes()[key][0] == module]:
            yield module, own


def render():
    """Describe the plugin API in full."""
    shown = set()
    for module, keys in by_module(described()):
        yield from (f"## `{module}`", prose(ast.get_docstring(parse(module)[0])))
        if module in SHOWN_BASES:
            source, name = origin(*SHOWN_BASES[module])
            yield f"### The base class `{name}`"
            yield "This class is not public, but its subclasses below accept its keyword arguments."
            yield from describe_class(source, definition(source, name)[0])
        for key in keys:
            yield from describe_name(key, shown)
    yield from (f"## `{RESOURCES}`", prose(ast.get_docstring(parse(RESOURCES)[0])))
    yield textwrap.fill(", ".join(f"`{name}`" for name in sorted(exported(RESOURCES))), 120)
    yield from render_unexported()


def render_unexported():
    """Describe the types that public signatures name, but that no public module exports."""
    yield "## Other types in these signatures"
    yield "You may receive or pass values of these types, but their import paths are not public."
    shown = {origin(*base) for base in SHOWN_BASES.values()}
    keys = {other for key in described() for other in mentioned(key)} - homes().keys() - shown
    for source, name in sorted(key for key in keys if re.fullmatch(r"[A-Z]\w*[a-z]\w*", key[1])):
        node, text = definition(source, name)
        yield f"### {title(source, name)}"
        if isinstance(node, ast.ClassDef):
            yield from describe_class(source, node)
        else:
            yield from (code(declaration(source, node), "python"), prose(text))
