"""Start a cluster on what an earlier release stored."""

import json

from windlass.store.memory import MemoryStore


def start_with(objects, monkeypatch):
    """Let each MemoryStore start with these objects, by key."""
    start = MemoryStore.start

    async def start_with_objects(store):
        await start(store)
        for key, obj in objects.items():
            if await store.get(key) is None:
                await store.create(key, json.dumps(obj, separators=(",", ":")).encode())

    monkeypatch.setattr(MemoryStore, "start", start_with_objects)
