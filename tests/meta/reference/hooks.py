"""The reference of hooks, from their specs."""

import re

from tests.meta.reference import public_types
from tests.meta.reference.markdown import anchor, prose
from windlass.plugin.introspection import SPECS
from windlass.signatures import signature_of


def with_links(text):
    """Link the names of public classes and the pages of the manual."""

    def link(match):
        title = public_types.classes().get(match[1])
        return f"[{match[0]}](plugin_types.md#{anchor(title)})" if title else match[0]

    return re.sub(r"\bdocs/(\w+/\w+\.md)", r"[\1](../\1)", re.sub(r"`(\w+)`", link, text))


def render():
    for name, spec in SPECS.items():
        yield f"## `{name}({', '.join(signature_of(spec).parameters)})`"
        yield with_links(prose(spec.__doc__))
