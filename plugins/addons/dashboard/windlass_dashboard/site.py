"""The API server's part: one route with the files of the dashboard and of other plugins' pages, as a ZIP archive.

The files come from the cluster, not from the user's machine, so that they match its version and its plugins. Nothing is
read until the first request.
"""

import asyncio
import io
import json
import zipfile
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

from windlass.aio import contained
from windlass.logs import get_logger
from windlass_dashboard.pages import Page

SITE_PATH = "/dashboard/v1/site.zip"
"""`v1` is the version of the protocol between these files and the gateway."""
PAGES_FILE = "pages.json"
STATIC = Path(__file__).with_name("static")
log = get_logger(__name__)

PagesHook = Callable[[], Sequence[Sequence[Page]]]


class SiteArchive:
    """The Falcon resource of the archive, which contains no cluster data."""

    def __init__(self, pages_hook: PagesHook) -> None:
        self._pages_hook = pages_hook
        self._building = asyncio.Lock()

    async def on_get(self, _req: Any, resp: Any) -> None:
        """Respond with the files as they are on disk now."""
        async with self._building:  # one thread, however many users call
            resp.data = await asyncio.to_thread(build_archive, self._pages_hook)
        resp.content_type = "application/zip"


def build_archive(pages_hook: PagesHook) -> bytes:
    """Return the archive. A faulty page is left out, and `pages.json` has its error."""
    files, _ = read_pages(pages_hook)
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        for name, content in (dict(_read(STATIC, "")) | files).items():
            archive.writestr(name, content)
    return buffer.getvalue()


def read_pages(pages_hook: PagesHook) -> tuple[dict[str, bytes], list[str]]:
    """Return the files of other plugins' pages, including `pages.json`, and the errors of the faulty pages."""
    files: dict[str, bytes] = {}
    listed = {}
    errors = []
    try:
        with contained():
            pages = [page for result in pages_hook() for page in result]
    except Exception as error:
        log.exception("dashboard_pages_failed")
        pages = []
        errors.append(f"register_dashboard_pages raised {type(error).__name__}: {error}")
    for page in pages:
        try:
            files |= _page_files(page, is_duplicate=getattr(page, "name", "") in listed)
            listed[page.name] = _link(page)
        except (OSError, TypeError, ValueError) as error:
            errors.append(f"page {getattr(page, 'name', page)!r}: {error}")
    files[PAGES_FILE] = json.dumps({"pages": list(listed.values()), "errors": errors}).encode()
    return files, errors


def _link(page: Page) -> dict[str, object]:
    link: dict[str, object] = {"name": page.name, "title": str(page.title)}
    if page.group:
        link["group"] = str(page.group)
    if page.requires:
        link["requires"] = page.requires
    return link


def _page_files(page: Page, *, is_duplicate: bool) -> dict[str, bytes]:
    if not isinstance(page, Page):
        raise TypeError("register_dashboard_pages must return a list of windlass_dashboard.Page")
    if is_duplicate:
        raise ValueError("another plugin has a page of this name")
    if not Path(page.directory, "page.js").is_file():
        raise ValueError(f"{Path(page.directory, 'page.js')} does not exist; is it in the distribution's package data?")
    return dict(_read(Path(page.directory), f"x/{page.name}/"))


def _read(directory: Path, prefix: str) -> Iterator[tuple[str, bytes]]:
    for path in sorted(directory.rglob("*")):
        if path.is_file():
            yield prefix + path.relative_to(directory).as_posix(), path.read_bytes()
