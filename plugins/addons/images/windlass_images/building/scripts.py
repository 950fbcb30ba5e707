"""Scripts with inline metadata (PEP 723), which are projects without a pyproject.toml. The calls block."""

import re
from pathlib import Path

from windlass_images.building.errors import BuildError
from windlass_images.building.packages import MAIN_MODULES, Document, Package
from windlass_images.building.sources import read_text

BLOCK = re.compile(r"^# /// script\r?\n((?:#(?:| .*)\r?\n)*?)# ///\r?$", re.MULTILINE)
IMPORT = re.compile(r"^[ \t]*(?:from[ \t]+(\w+)|import[ \t]+([\w., \t]+))", re.MULTILINE)


def inline_metadata(path: Path) -> str | None:
    """Return the TOML in a script's comments, or None if it has none."""
    found = BLOCK.search(read_text(path))
    return re.sub(r"^# ?", "", found[1], flags=re.MULTILINE) if found else None


def script_project(path: Path) -> Package:
    """Return the project that a script's metadata declares. Raises BuildError."""
    metadata = Document.parse(path, inline_metadata(path) or "").content
    fields = {key: metadata[key] for key in ("dependencies", "requires-python") if key in metadata}
    return Package(path.parent, Document(path, {"project": fields, "tool": metadata.get("tool")}), path.name)


def find_script(directory: Path) -> Path | None:
    """Return a directory's main module or its only script, if that has inline metadata. Raises BuildError."""
    scripts = [path for path in sorted(directory.glob("*.py")) if inline_metadata(path) is not None]
    scripts = [path for path in scripts if path.name in MAIN_MODULES][:1] or scripts
    if len(scripts) > 1:
        raise BuildError(
            f"{directory} has several scripts with inline metadata; build one of them, such as {scripts[0]}"
        )
    return scripts[0] if scripts else None


def imported_names(script: Path) -> set[str]:
    """Return the name of a script, and of the modules and packages beside it that it imports, also indirectly."""
    names = {script.name}
    pending = [script]
    for path in pending:  # it grows by the modules that are found
        listed = (part.split() for found in IMPORT.findall(read_text(path)) for part in "".join(found).split(","))
        for module in {words[0].partition(".")[0] for words in listed if words} - {""}:
            for name in {module, f"{module}.py"} - names:
                beside = script.with_name(name)
                modules = [beside] if beside.suffix and beside.is_file() else sorted(beside.glob("**/*.py"))
                if modules:
                    names.add(name)
                pending += modules
    return names
