"""The generated pages."""

from tests.meta.reference import (
    commands,
    compose_keys,
    degradations,
    hooks,
    ingress_annotations,
    metrics,
    public_types,
    settings,
)

DOCS = public_types.ROOT / "docs"
PAGES = {
    "reference/cli.md": commands.render,
    "reference/compose_keys.md": compose_keys.render,
    "reference/configuration.md": settings.render,
    "reference/ingress.md": ingress_annotations.render,
    "reference/metrics.md": metrics.render,
    "reference/networking.md": degradations.render,
    "reference/plugin_hooks.md": hooks.render,
    "reference/plugin_types.md": public_types.render,
}
BEGIN, END = "<!-- Generated from the code by `make docs`. Do not edit. -->", "<!-- End of the generated part. -->"


def current(name):
    """Return a page with its generated part brought up to date."""
    text = (DOCS / name).read_text(encoding="utf-8")
    blocks = [BEGIN, *filter(None, PAGES[name]()), END]
    return text[: text.index(BEGIN)] + "\n\n".join(blocks) + text[text.index(END) + len(END) :]
