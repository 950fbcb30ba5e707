"""The folder `rollouts` of a data directory, and whether the machine accepts rollouts."""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from windlass.cli.local.datadir import DataDir
from windlass.cli.local.rollout_default import Default

PLUGIN = "windlass-rollouts"
SECTION = "windlass-cluster"
KEY = "accept_rollouts"
OPTED_OUT = f"it does not accept rollouts; set {KEY} = true under [plugins.config.{SECTION}] in its configuration"


@dataclass(frozen=True, slots=True)
class RolloutDir:
    """The files of rollouts."""

    data_dir: DataDir

    @property
    def root(self) -> Path:
        """The folder."""
        return self.data_dir.cluster_plugins.parent

    @property
    def wake(self) -> Path:
        """A marker that exists until the helper has read the rollout again."""
        return self.root / "wake"

    @property
    def downloads(self) -> Path:
        """Verified files, in a folder per hash."""
        return self.root / "downloads"

    @property
    def wheels(self) -> Path:
        """Unpacked wheels, by hash."""
        return self.root / "wheels"

    @property
    def default(self) -> Default:
        """The recorded default. A data directory may have none."""
        with suppress(FileNotFoundError, ValueError):
            return Default(self.data_dir.rollout_default.read_text())
        return Default.REJECT

    def record_default(self, default: Default) -> None:
        """Record the default."""
        default.record(self.data_dir)

    def accepts(self, section: Mapping[str, Any]) -> bool:
        """Return whether the machine accepts rollouts, given its configuration section."""
        return section.get(KEY, self.default is Default.ACCEPT) is True
