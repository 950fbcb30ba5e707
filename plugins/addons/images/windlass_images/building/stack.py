"""A base image with the layers that a build has added so far."""

import posixpath
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Self

from windlass_images.building.interpreter import DEFAULT_PATH, ENVIRONMENT, PYTHON, Interpreter
from windlass_images.building.layers import CREATED
from windlass_images.image import Blob, Image, Layer, canonical_json
from windlass_oci import platforms

WORKING_DIRECTORY = "/app"


def variables_of(config: Mapping[str, Any]) -> dict[str, str]:
    """Return the variables in an image's configuration."""
    assignments = (text.partition("=") for text in config["config"].get("Env") or ())
    return {name: value for name, _, value in assignments}


@dataclass(frozen=True, slots=True)
class Stack:
    """`config` and `blobs` are the base image's. `layers` are the added ones from the lowest up, by their names."""

    config: Mapping[str, Any]
    blobs: Sequence[Blob]
    interpreter: Interpreter
    layers: Mapping[str, Layer] = field(default_factory=dict)

    @property
    def diff_ids(self) -> list[str]:
        """What identifies the files of all layers."""
        return [*self.config["rootfs"].get("diff_ids", ()), *(layer.diff_id for layer in self.layers.values())]

    def with_layers(self, **layers: Layer) -> Self:
        """Return the stack with more layers on top."""
        return replace(self, layers={**self.layers, **layers})

    def without_volumes(self) -> Self:
        """Return the stack without the base image's `VOLUME`s, in which a step's changes would be lost."""
        return replace(self, config={**self.config, "config": self.config["config"] | {"Volumes": None}})

    def image(self, scratch: Path, command: Sequence[str] = ()) -> Image:
        """Return the image, whose configuration is written to `scratch`."""
        config = {
            "os": "linux",
            "architecture": platforms.native(self.interpreter.machine).removeprefix("linux/"),
            **self.config,
            "created": CREATED,
            "config": self._defaults() | ({"Cmd": command} if command else {}),
            "rootfs": {"type": "layers", "diff_ids": self.diff_ids},
        }
        if self.config.get("history"):  # it needs an entry for every layer, or none at all
            added = [{"created": CREATED, "created_by": f"windlass images build: {name}"} for name in self.layers]
            config["history"] = [*self.config["history"], *added]
        blobs = [*self.blobs, *(layer.blob for layer in self.layers.values())]
        return Image.of(Blob.stored(canonical_json(config), scratch), blobs)

    def _defaults(self) -> dict[str, Any]:
        variables = variables_of(self.config)
        variables["PATH"] = f"{ENVIRONMENT}/bin:{variables.get('PATH', DEFAULT_PATH)}"
        variables["VIRTUAL_ENV"] = ENVIRONMENT
        variables.setdefault("PYTHONUNBUFFERED", "1")  # or logs would arrive late
        defaults: dict[str, Any] = self.config["config"] | {
            "Env": [f"{name}={value}" for name, value in variables.items()],
            "WorkingDir": WORKING_DIRECTORY,
        }
        entrypoint = defaults.get("Entrypoint")
        if entrypoint and PYTHON.fullmatch(posixpath.basename(entrypoint[0])):
            del defaults["Entrypoint"]  # as in distroless images; it would bypass the virtual environment
        return defaults
