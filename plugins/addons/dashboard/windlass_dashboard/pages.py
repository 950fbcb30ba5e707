"""A page that another plugin adds."""

import os
import re
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Page:
    """A page at `#/x/NAME`, listed in the navigation as `title`.

    Every file in `directory` is published. Its `page.js` is an ES module whose default export builds the page.

    `group` is the heading above its link: Batch, Applications, Storage, Cluster or a new one. `requires` is a verb and
    a resource, such as `("list", "jobs.batch")`. Users without that permission get no link, but can still load the
    files.
    """

    name: str
    title: str
    directory: str | os.PathLike[str]
    group: str = ""
    requires: tuple[str, str] | None = None

    def __post_init__(self) -> None:
        if not re.fullmatch(r"[a-z0-9][a-z0-9-]*", self.name):
            raise ValueError(f"page name {self.name!r} may contain only lowercase letters, digits and hyphens")
        if self.requires is not None and not _is_permission(self.requires):
            raise ValueError(f'page {self.name!r}: requires must be a verb and a resource, such as ("list", "pods")')


def _is_permission(value: object) -> bool:
    if not isinstance(value, tuple | list) or len(value) != 2:
        return False
    return all(isinstance(part, str) and part for part in value)
