"""The reference of hooks, from their specs."""

import re

from tests.meta.reference import public_types
from tests.meta.reference.markdown import anchor, prose, table
from windlass.plugin.introspection import SPECS
from windlass.plugin.loading.deprecations import DEPRECATIONS
from windlass.signatures import signature_of

DEPRECATION_STEPS = """A hook or argument is removed in three steps. First `windlass plugins list` warns. At least two minor releases later, a
plugin that uses it is rejected at start, unless `[plugins] allow_deprecated` names it. Then it is removed."""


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
    yield from ("## Deprecations", DEPRECATION_STEPS)
    rows = [(f"`{one.what}`", one.warns, one.refused, one.removed, one.instead) for one in DEPRECATIONS]
    header = ("Feature", "Warns since", "Rejected since", "Removed in", "Replacement")
    yield table(header, rows) if rows else "Nothing is deprecated."
