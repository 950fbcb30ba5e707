"""Load Compose files as `docker compose config` does.

1. `documents` parses each file, types its scalars as Go does, and substitutes variables.
2. The shapes of `specification` check the keys, expand short syntax and resolve paths.
3. `assembly` applies `include`, `extends` and overrides, with the shapes' rules for merging.
4. `normalization` adds what the keys imply, and `consistency` checks them against each other.

Files and variables come only from the `Source`. All files of a project share one limit on their expanded size.

Unlike in Compose, an anchor's name may have only letters, digits, `-` and `_`.
"""

from windlass_compose.loading.discovery import find_files
from windlass_compose.loading.project import Project, load_project
from windlass_compose.loading.source import ComposeError, Files, Source, local_source

__all__ = ["ComposeError", "Files", "Project", "Source", "find_files", "load_project", "local_source"]
