"""Decides which bytecode layers an image gets, and keeps them in the cache."""

import time
from collections.abc import Mapping, Sequence

from windlass.errors import WindlassError
from windlass_images.building.cache import Entry
from windlass_images.building.errors import BuildError
from windlass_images.building.running.steps import Steps
from windlass_images.building.stack import Stack
from windlass_images.image import Blob, Layer

MAX_LAYERS = 120
"""Docker accepts little more, and the code and the results of commands come on top."""
RETRY_SECONDS = 3600
"""After a failure, the builds of this period do not wait for another attempt."""

Parts = Mapping[str, Sequence[Blob]]
"""The layers with sources, by the name of the layer that gets their bytecode."""


async def bytecode_layers(
    base: Stack, dependencies: Mapping[str, Layer], steps: Steps, *, is_required: bool
) -> dict[str, Layer]:
    """Return the layers by name. Unless they are required, a failure is a warning: the image works without them."""
    parts = {"bytecode of the base image": base.blobs}
    for name, layer in dependencies.items():
        parts[f"bytecode of {name}"] = [layer.blob]
    entries = {}
    for name, blobs in parts.items():
        entry = None if steps.no_cache else steps.cache.load(_key(base, blobs))
        if entry:
            entries[name] = entry
    missing = {name: blobs for name, blobs in parts.items() if name not in entries}
    if missing:
        compile_parts = _compile if is_required else _compile_or_warn
        entries |= await compile_parts(missing, base, steps)
    layers = {name: Layer(entry.blobs[0], entry.facts["diff_id"]) for name, entry in entries.items() if entry.blobs}
    free = max(0, MAX_LAYERS - len(base.blobs) - len(dependencies))
    largest = sorted(layers, key=lambda name: (-layers[name].blob.size, name))
    for name in largest[free:]:
        steps.report(f"warning: the image has too many layers, so it lacks the {name}")
    return {name: layers[name] for name in parts if name in largest[:free]}


def _key(base: Stack, blobs: Sequence[Blob]) -> object:
    return ["bytecode", base.interpreter.minor, [blob.digest for blob in blobs]]


async def _compile(parts: Parts, base: Stack, steps: Steps) -> dict[str, Entry]:
    from windlass_images.building.bytecode.compiling import compile_layers  # noqa: PLC0415 - most builds are cached

    try:
        layers = await compile_layers(parts, base, steps)
    except WindlassError as error:
        raise BuildError(f"cannot add bytecode: {error}") from error
    entries = {}
    for name, blobs in parts.items():
        layer = layers.get(name)
        entry = Entry([layer.blob], {"diff_id": layer.diff_id}) if layer else Entry()
        entries[name] = steps.cache.save(_key(base, blobs), entry)
    return entries


async def _compile_or_warn(parts: Parts, base: Stack, steps: Steps) -> dict[str, Entry]:
    key = ["failure", [_key(base, blobs) for blobs in parts.values()]]
    failure = None if steps.no_cache else steps.cache.load(key)
    if failure is None or not 0 <= time.time() - failure.facts["time"] < RETRY_SECONDS:
        try:
            return await _compile(parts, base, steps)
        except BuildError as error:
            failure = steps.cache.save(key, Entry(facts={"time": time.time(), "message": str(error)}))
    steps.report(
        f"warning: {failure.facts['message']}. Imports are slower without it. "
        "The build tries again once an hour, unless you set `bytecode = false` in [tool.windlass.build]"
    )
    return {}
