"""The wire format between an isolated driver's process and its parent.

The data types that the interfaces declare are passed by value. Other objects, such as streams and callbacks, are passed
by reference, as a number that the other side can call. Unpickling resolves only data classes, so a corrupt message
cannot call a function.
"""

import io
import pickle
from collections.abc import Callable
from functools import cache
from typing import Any

LENGTH_BYTES = 4
MAX_FRAME_BYTES = 64 << 20
DATA_MODULES = frozenset({"windlass", "datetime", "decimal", "ipaddress", "pathlib", "collections", "uuid"})
DATA_BUILTINS = frozenset({"set", "frozenset", "bytearray", "complex", "range", "slice"})


@cache
def _is_data(kind: Any) -> bool:
    return kind.__module__ == "builtins" or kind.__module__.partition(".")[0] in DATA_MODULES


class _Pickler(pickle.Pickler):
    def __init__(self, file: io.BytesIO, export: Callable[[Any], int]) -> None:
        super().__init__(file, protocol=5)
        self._export = export

    def persistent_id(self, obj: Any) -> tuple[int, bool] | None:
        """Return the reference to an object that is not copied: its number, and whether it is a function."""
        if isinstance(obj, type):
            return None  # a class is pickled by name, and `find_class` checks it
        if callable(obj):
            return self._export(obj), True
        kind: Any = type(obj)
        return None if _is_data(kind) else (self._export(obj), False)


class _Unpickler(pickle.Unpickler):
    def __init__(self, file: io.BytesIO, load: Callable[[int, bool], Any]) -> None:
        super().__init__(file)
        self._load = load

    def persistent_load(self, pid: tuple[int, bool]) -> Any:
        """Return a proxy for an object in the other process."""
        return self._load(*pid)

    def find_class(self, module: str, name: str) -> Any:
        """Resolve a data class, and reject every other name."""
        known = name in DATA_BUILTINS if module == "builtins" else module.partition(".")[0] in DATA_MODULES
        found = super().find_class(module, name) if known else None
        if not isinstance(found, type):
            raise pickle.UnpicklingError(f"{module}.{name} cannot be passed to or from an isolated plugin process")
        return found


def encode(message: Any, export: Callable[[Any], int]) -> bytes:
    """Return a frame. `export` assigns a number to each object that is passed by reference."""
    file = io.BytesIO(b"\0" * LENGTH_BYTES)
    file.seek(LENGTH_BYTES)
    _Pickler(file, export).dump(message)
    size = file.tell() - LENGTH_BYTES
    if size > MAX_FRAME_BYTES:
        raise ValueError(f"a message of {size} bytes exceeds the limit of {MAX_FRAME_BYTES}")
    file.seek(0)
    file.write(size.to_bytes(LENGTH_BYTES, "big"))
    return file.getvalue()


def decode(body: bytes, load: Callable[[int, bool], Any]) -> Any:
    """Return a frame's message. `load` creates the proxies for references."""
    return _Unpickler(io.BytesIO(body), load).load()


def reject_reference(obj: Any) -> int:
    """Reject an object that would be passed by reference. During the handshake, no peer exists to serve it."""
    raise TypeError(f"{type(obj).__name__} cannot be passed to or from an isolated plugin process")
