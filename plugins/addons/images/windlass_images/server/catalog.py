"""What a push needs to know about the other PushedImages, without listing them."""

from collections import Counter

from windlass.plugin.apiserver import ServerContext
from windlass_images.references import PUSHED_IMAGES


class Catalog:
    """Follows the server's cache. Only the PushedImages that have changed are read."""

    def __init__(self, server: ServerContext) -> None:
        self._reader = server.reader
        self._change = -1
        self._keys: dict[tuple[str, str], list[str]] = {}
        self._counts = Counter[str]()

    def count(self, key: str) -> int:
        """Return how many PushedImages a `NAMESPACE` has, or how many list the blob in `NAMESPACE/NAME@DIGEST`."""
        self._change, changed = self._reader.changed(PUSHED_IMAGES.qualified, self._change)
        if changed is None:  # the cache does not know what has changed
            listed = (record["metadata"] for record in self._reader.list(PUSHED_IMAGES.qualified))
            changed = {*self._keys, *((metadata["namespace"], metadata["name"]) for metadata in listed)}
        for namespace, name in changed:
            self._update(namespace, name)
        return self._counts[key]

    def _update(self, namespace: str, name: str) -> None:
        for key in self._keys.pop((namespace, name), ()):
            self._counts[key] -= 1
            if not self._counts[key]:
                del self._counts[key]
        record = self._reader.get(PUSHED_IMAGES.qualified, namespace, name)
        if record:
            blobs = (f"{namespace}/{record['spec']['repository']}@{digest}" for digest in record["spec"]["blobs"])
            self._keys[namespace, name] = [namespace, *blobs]
            self._counts.update(self._keys[namespace, name])
