"""The claims that drivers may have prepared on this node."""

import asyncio
import json
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path

from windlass import RuntimeDriverError
from windlass.aio import shielded
from windlass.logs import get_logger
from windlass.plugin.hostfs.files import read_or_empty, write_atomically

log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class PreparedDevice:
    """A device in a driver's response. Without `requests`, it belongs to all requests of the claim."""

    requests: Sequence[str]
    pool: str
    name: str
    cdi_devices: Sequence[str]

    def serves(self, request: str) -> bool:
        """Return whether a container that uses this request gets the device. '' stands for the whole claim."""
        return not (request and self.requests) or any(name.partition("/")[0] == request for name in self.requests)


@dataclass(slots=True)
class Record:
    """A claim. `allocated` has `POOL/DEVICE` by driver, and `devices` the responses of the drivers so far."""

    uid: str
    namespace: str
    name: str
    allocated: Mapping[str, Sequence[str]]
    pods: list[str] = field(default_factory=list)
    devices: dict[str, Sequence[PreparedDevice]] = field(default_factory=dict)


class Records:
    """The records by the claim's uid. Change `claims`, and then call `save`."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._writing = asyncio.Lock()
        self.claims: dict[str, Record] = {}
        try:
            for stored in json.loads(read_or_empty(path) or "[]"):
                responses = stored.pop("devices").items()
                devices = {driver: [PreparedDevice(**device) for device in listed] for driver, listed in responses}
                self.claims[stored["uid"]] = Record(**stored, devices=dict(devices))
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            log.warning("claim_records_damaged", path=str(path), error=repr(error))

    def of_pod(self, pod_uid: str) -> list[Record]:
        """Return the claims that a pod uses."""
        return [record for record in self.claims.values() if pod_uid in record.pods]

    async def save(self) -> None:
        """Write the records so that they survive a power failure, as a driver's do. Raises RuntimeDriverError."""
        async with self._writing:
            content = json.dumps([asdict(record) for record in self.claims.values()])
            try:
                await shielded(asyncio.to_thread(write_atomically, self._path, content, sync=True))
            except OSError as error:
                raise RuntimeDriverError(f"cannot record the node's claims: {error}") from error
