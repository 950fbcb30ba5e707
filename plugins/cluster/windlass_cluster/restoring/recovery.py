"""Plan the restore of a cluster that has lost all of its machines, or a drill."""

import json
import tomllib
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from copy import deepcopy
from pathlib import Path

import tomli_w

from windlass.cli.local.recall import recall_plugins
from windlass.config.text import EncodingError, decode_text
from windlass.errors import BackupError
from windlass.plugin.interfaces.restore import Restore
from windlass.store.backup.files import CONFIG_FILE, INHERITED_FILE, OPTIONS_FILE
from windlass_cluster.restoring.preview import preview_directory, using_plugins_of
from windlass_cluster.restoring.rules import Rules, load_plugins
from windlass_cluster.restoring.wording import describe_plan
from windlass_cluster.rollouts.restoring import plugin_configurations, preview_plugins


def plan_recovery(
    restore: Restore, files: dict[str, bytes], saved: Mapping[str, bytes], config: Path | None = None
) -> list[str]:
    """Apply the rules of the plugins that the cluster will have, and return the plan's lines. Raises WindlassError.

    It edits `restore` and `files`. `saved` is `Objects.saved`. `config` is a file that replaces the backup's.
    """
    if restore.is_drill:
        _use_included_config(files)
    with _edited_configuration(restore, files), preview_directory(files, "") as preview:
        preview_plugins(preview, restore)
        with using_plugins_of(preview):
            Rules(load_plugins(recall_plugins(preview, config)), saved).plan(restore, has_machines=False)
    if restore.is_drill and config is not None:
        restore.warnings.append(f"the drill does not silence the settings in {config}")
    return describe_plan(restore)


@contextmanager
def _edited_configuration(restore: Restore, files: dict[str, bytes]) -> Iterator[None]:
    """Let the rules in the block edit the sections. A file that they leave alone keeps its comments."""
    try:
        config = tomllib.loads(decode_text(files.get(CONFIG_FILE, b"")))
    except (ValueError, EncodingError) as error:
        raise BackupError(f"the backup's {CONFIG_FILE} is invalid: {error}. Give an earlier --snapshot") from error
    unedited = deepcopy(config)
    inherited = json.loads(files.get(INHERITED_FILE, b"{}"))
    sections = config.get("plugins", {}).get("config", {})
    restore.configurations = [sections, inherited, *plugin_configurations(restore.objects)]
    yield
    if config != unedited:
        files[CONFIG_FILE] = tomli_w.dumps(config).encode()
        _use_included_config(files)
    if INHERITED_FILE in files:
        files[INHERITED_FILE] = json.dumps(inherited).encode()


def _use_included_config(files: dict[str, bytes]) -> None:
    """Keep a file at the original's path from being used instead."""
    if CONFIG_FILE in files and OPTIONS_FILE in files:
        files[OPTIONS_FILE] = json.dumps({**json.loads(files[OPTIONS_FILE]), "config": ""}).encode()
