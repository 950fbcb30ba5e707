"""Reads setup.py and setup.cfg without running anything. That serves where the backend cannot run. The calls block."""

import ast
import configparser
import posixpath
import re
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from windlass_images.building.sources import read_text

UNKNOWN = object()
"""The value of an argument that setup.py computes."""
OWN_CODE = "**"
"""Among the arguments, this stands for code that may do anything."""
BUILDING_ARGUMENTS = re.compile(r"\*\*|(ext|cffi)_modules|\w+_extensions|libraries|distclass|scripts|data_files|pbr")
BUILDING_COMMANDS = re.compile(r"build|install|develop|bdist|egg_info|editable")
EFFECTS = re.compile(r"\.write|\.dump\(|subprocess|os\.system|shutil|check_call|, '[wa]b?'")


def has_setup(directory: Path) -> bool:
    """Return whether setuptools' own files describe a package. A file of either name may have another purpose."""
    is_script = re.search(r"setuptools|distutils|skbuild", read_text(directory / "setup.py"))
    return bool(
        is_script
        or re.search(r"^\[options|^\[metadata][^\[]*^name\b", read_text(directory / "setup.cfg"), re.MULTILINE)
    )


def setup_arguments(directory: Path) -> dict[str, Any]:
    """Return the arguments of `setup()` from both files."""
    if not has_setup(directory):
        return {}
    try:
        return _configured(read_text(directory / "setup.cfg")) | _called(read_text(directory / "setup.py"))
    except SyntaxError, ValueError, configparser.Error:
        return {OWN_CODE: UNKNOWN}


def builds_files(arguments: Mapping[str, Any]) -> bool:
    """Return whether the installed package may have files that its source does not have at the same place."""
    commands = arguments.get("cmdclass", "")
    directories = arguments.get("package_dir", {})
    if commands is UNKNOWN or not isinstance(directories, dict):
        return True
    is_moved = any(
        name and name != posixpath.normpath(str(path)).removeprefix("src/") for name, path in directories.items()
    )
    has_argument = any(value and BUILDING_ARGUMENTS.fullmatch(name) for name, value in arguments.items())
    return is_moved or has_argument or bool(BUILDING_COMMANDS.search(str(commands)))


def sections(text: str) -> dict[str, dict[str, str]]:
    """Parse a file such as setup.cfg or entry_points.txt. Raises configparser.Error."""
    parser = configparser.RawConfigParser(strict=False, delimiters=("=",))
    parser.optionxform = str  # type: ignore[assignment,method-assign]
    parser.read_string(text)
    return {name: dict(parser[name]) for name in parser.sections()}


def lines(value: Any) -> list[str]:
    """Return the entries of a list, or of a text that has one on each line."""
    entries = value.splitlines() if isinstance(value, str) else value or ()
    return list(filter(None, (re.sub(r"(^|\s)#.*", "", str(entry)).strip() for entry in entries)))


def assignments(value: Any) -> dict[str, str]:
    """Return `lines` of the form `NAME = VALUE`."""
    return {name.strip(): text.strip() for name, _, text in (line.partition("=") for line in lines(value))}


def _configured(text: str) -> dict[str, Any]:
    """Return the arguments in a setup.cfg. Those that it reads from a file or an attribute are `UNKNOWN`."""
    found = sections(text)
    arguments: dict[str, Any] = found.get("metadata", {}) | found.get("options", {})
    arguments |= {name.removeprefix("options."): table for name, table in found.items() if name.startswith("options.")}
    if "package_dir" in arguments:
        arguments["package_dir"] = assignments(arguments["package_dir"])
    return {name: UNKNOWN if re.search(r"'(file|attr):", repr(value)) else value for name, value in arguments.items()}


def _called(text: str) -> dict[str, Any]:
    """Return the arguments in a setup.py, with `OWN_CODE` if it may do more than call `setup()` once."""
    module = ast.parse(text)
    calls = [node for node in ast.walk(module) if isinstance(node, ast.Call)]
    setups = [call for call in calls if ast.unparse(call.func).rpartition(".")[2] == "setup"]
    arguments = {word.arg or OWN_CODE: _value(word, module) for call in setups for word in call.keywords}
    # A class runs only as a command, which `cmdclass` names.
    code = "\n".join(
        ast.unparse(node) for node in module.body if not isinstance(node, ast.ClassDef | ast.Import | ast.ImportFrom)
    )
    statements = [node.value for node in module.body if isinstance(node, ast.Expr)]
    calls_more = any(
        isinstance(statement, ast.Call)
        and statement not in setups
        and not ast.unparse(statement).startswith(("os.", "sys.", "exec(", "print("))
        for statement in statements
    )
    if module.body and (len(setups) != 1 or calls_more or EFFECTS.search(code)):
        arguments[OWN_CODE] = UNKNOWN
    return arguments


def _value(argument: ast.keyword, module: ast.Module) -> Any:
    """Return a literal, also through a variable that nothing else uses. Of `cmdclass`, return the names."""
    node = argument.value
    if isinstance(node, ast.Name):
        uses = [other for other in ast.walk(module) if isinstance(other, ast.Name) and other.id == node.id]
        values = [
            statement.value
            for statement in module.body
            if isinstance(statement, ast.Assign) and statement.targets[0] in uses
        ]
        if values and len(uses) == 2:  # the assignment and this argument
            node = values[0]
    with suppress(ValueError, TypeError):
        if argument.arg == "cmdclass" and isinstance(node, ast.Dict):
            return [ast.literal_eval(key) if key else "build" for key in node.keys]
        return ast.literal_eval(node)
    return UNKNOWN
