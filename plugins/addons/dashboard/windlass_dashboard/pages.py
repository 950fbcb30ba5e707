"""A page that another plugin adds."""

import os
import re
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Page:
    """A page at `#/x/NAME`, listed in the navigation as `title`.

    Every file in `directory` is published. Its `page.js` is an ES module whose default export builds the page.
    """

    name: str
    title: str
    directory: str | os.PathLike[str]

    def __post_init__(self) -> None:
        if not re.fullmatch(r"[a-z0-9][a-z0-9-]*", self.name):
            raise ValueError(f"page name {self.name!r} may contain only lowercase letters, digits and hyphens")
