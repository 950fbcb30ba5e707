"""Names the local data that a run does not get, before the program fails for lack of it. The calls block."""

import os
import re
import shlex
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from pathlib import Path

DATA = re.compile(
    r"(.*[_-])?data(sets?)?|.*\.(csv|tsv|jsonl|parquet|arrow|feather|np[yz]|h5|hdf5|nc|zarr|pt|pth|ckpt|safetensors"
    r"|onnx|pkl|pickle|sqlite3?|db|tar|t?gz|zip)",
    re.IGNORECASE,
)
QUOTED = re.compile(r"""["']([\w./~-][^"'\n\0]{0,200})["']""")
MAX_NAMED = 5


def describe_unsent(
    root: Path, cwd: Path, sent: Collection[str], words: Sequence[str], script: Path | None, mounted: Sequence[Path]
) -> str:
    """Return a warning about what the command line or the script mentions, and about what looks like data, or ''."""
    mentioned = [word.rpartition("=")[2] for word in words[1:]]
    if script and script.is_file():
        # In code, only a text with a dot or a slash, a name such as `data`, or a directory's, is likely to be a path.
        quoted = QUOTED.findall(script.read_text(errors="replace"))
        mentioned += [text for text in quoted if re.search(r"\w[./]", text) or DATA.fullmatch(text)]
        mentioned += [text for text in quoted if text.isidentifier() and os.path.isdir(cwd / text)]  # noqa: PTH112
    paths = [*(Path(os.path.normpath(cwd / text)) for text in mentioned if text), *_likely_data(root, sent)]
    base = root if cwd.is_relative_to(root) else cwd
    names = []
    for path in dict.fromkeys(paths):
        if not _is_data(path, root) or path in (script, root, cwd):
            continue
        is_inside = path.is_relative_to(base)
        is_sent = is_inside and path.relative_to(base).as_posix() in sent
        if not is_sent and not any(map(path.is_relative_to, mounted)):
            names.append(os.path.relpath(path, cwd) if is_inside else str(path))
    if not names:
        return ""
    rest = f" and {len(names) - MAX_NAMED} more" if len(names) > MAX_NAMED else ""
    first = Path(names[0])
    directory = first if (cwd / first).is_dir() or first.parent == Path() else first.parent
    send = "" if first.is_absolute() else f"send it with --include {shlex.quote(str(first))}, or "
    mount = f"mount it with --volume {shlex.quote(f'CLAIM:{directory}')}" if (cwd / directory).is_dir() else ""
    return (
        f"warning: not sent: {', '.join(names[:MAX_NAMED])}{rest}\n"
        f"hint: if the run needs it, {send}{mount or 'keep it in a claim and mount that with --volume'}"
    )


def _is_data(path: Path, root: Path) -> bool:
    """Return whether a path exists here. The image has system directories of its own."""
    is_of_system = path.parts[1:2] in [(), ("bin",), ("dev",), ("etc",), ("proc",), ("sys",), ("usr",)]
    is_top_level = len(path.parts) == 2
    if not os.path.exists(path):  # noqa: PTH110 - `Path.exists` fails on a text that is too long for a path
        return False
    return path.is_relative_to(root) or not (is_of_system or is_top_level)


def _likely_data(root: Path, sent: Collection[str]) -> Iterator[Path]:
    """Yield the entries of a project's sent directories whose names suggest data. A lone script has none."""
    if not any(name in sent for name in ("pyproject.toml", "requirements.txt")):
        return
    for name in sorted(("", *sent)):
        with suppress(OSError), os.scandir(root / name) as entries:  # most are files
            is_data = DATA.fullmatch(name.rpartition("/")[2])
            listed = sorted(entry.name for entry in entries if not entry.name.startswith((".", "__")))
            yield from (root / name / entry for entry in listed if is_data or DATA.fullmatch(entry))
