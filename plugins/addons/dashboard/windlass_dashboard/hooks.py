"""The hook through which other plugins add pages."""

from collections.abc import Sequence

from windlass import hookspec
from windlass_dashboard.pages import Page


@hookspec
def register_dashboard_pages() -> Sequence[Page]:  # type: ignore[empty-body]
    """Return pages for the dashboard. Runs in a thread of the API server, each time `windlass dashboard` starts.

    Implement it with `@hookimpl(optionalhook=True)`, so that the plugin also loads where the dashboard is blocked.
    """
