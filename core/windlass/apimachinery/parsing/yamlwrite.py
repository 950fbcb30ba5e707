"""Write objects as YAML that `windlass apply` and kubectl read back unchanged.

Control characters are written as escapes. The text is then safe on a terminal, and the output filter has nothing to
change.
"""

import re
from collections.abc import Iterable

import yaml

from windlass.apimachinery.types import ObjView

UNSAFE = re.compile(r"[\x7f-\x9f\u2028-\u202e\u2066-\u2069]")
"""The control characters and line separators that JSON or YAML allow in a string."""
NOT_A_STRING = re.compile(
    r"""
    [-+]? ( [0-9][0-9_]* (:[0-5]?[0-9])* (\.[0-9_]*)? | \.[0-9][0-9_]* ) (e[-+]?[0-9]+)?
    | [-+]? ( 0x[0-9a-f_]+ | 0o[0-7_]+ | 0b[-+01_]+ | \.inf | \.nan )
    | [0-9]{4}-[0-9]{1,2}-[0-9]{1,2} ([t ].*)?
    | y | n | yes | no | on | off | true | false | null | ~ |
    """,
    re.VERBOSE | re.IGNORECASE,
)
"""What some YAML parser reads as another type. PyYAML alone would not quote `12e3456`, `0o17` or `y`."""
NO_WRAPPING = 2**30


class _Dumper(getattr(yaml, "CSafeDumper", yaml.SafeDumper)):  # type: ignore[misc]  # libyaml is optional
    """Writes no aliases, quotes ambiguous strings, and writes text of several lines as a block."""

    def ignore_aliases(self, _data: object) -> bool:
        return True

    def represent_text(self, text: str) -> yaml.Node:
        needs_quotes = NOT_A_STRING.fullmatch(text) or UNSAFE.search(text)
        unquoted_style = "|" if "\n" in text else None
        style = '"' if needs_quotes else unquoted_style
        return yaml.ScalarNode("tag:yaml.org,2002:str", text, style=style)


_Dumper.add_representer(str, _Dumper.represent_text)


def to_yaml(obj: ObjView) -> str:
    """Return a YAML document with sorted keys."""
    return escape_controls(yaml.dump(obj, Dumper=_Dumper, allow_unicode=True, width=NO_WRAPPING))


def to_yaml_stream(objects: Iterable[ObjView]) -> str:
    """Return one YAML document per object."""
    return "---\n".join(map(to_yaml, objects))


def escape_controls(document: str) -> str:
    """Escape the control characters in the quoted strings of a JSON or YAML document."""
    return UNSAFE.sub(lambda found: f"\\u{ord(found.group()):04x}", document)
