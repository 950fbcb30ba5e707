"""The health and the models of the GPUs in a catalog.

A GPU is unhealthy while a file of its specification is missing, as after a driver upgrade. With mixed models, a node's
labels have the smallest memory and no product.
"""

import asyncio
from collections.abc import Mapping, Sequence

from windlass import RuntimeDriverError
from windlass.logs import get_logger
from windlass.plugin.interfaces.devices import DeviceInfo
from windlass_devices.cdi import nvidia
from windlass_devices.cdi.catalog import Catalog
from windlass_devices.cdi.edits import check_device
from windlass_devices.cdi.models import query_models
from windlass_devices.cdi.specification import Specification

WAIT_SECONDS = 2.0
"""How long a list waits for the models. A later list has them."""
RETRY_LISTS = 60
"""After a query without a result, the number of lists until the next one. The driver may not have been loaded yet."""
log = get_logger(__name__)


def problem_of(catalog: Catalog, name: str) -> str:
    """Return why a container cannot get a GPU, or ''. Blocks."""
    try:
        check_device(catalog, f"{nvidia.KIND}={name}")
    except RuntimeDriverError as error:
        return str(error)
    return ""


class Gpus:
    """Lists GPUs, and queries their models only when the specification has changed."""

    def __init__(self) -> None:
        self.labels: Mapping[str, str] = {}
        self._queried: Sequence[Specification] = ()
        self._query: asyncio.Future[dict[str, nvidia.Model]] | None = None
        self._models: Mapping[str, nvidia.Model] = {}
        self._lists_since_query = 0

    async def list(self, catalog: Catalog) -> Sequence[DeviceInfo]:
        """Return the GPUs, and update `labels`."""
        specifications = catalog.of_kind(nvidia.KIND)
        names = nvidia.gpu_names(specifications)
        problems = await asyncio.to_thread(lambda: {name: problem_of(catalog, name) for name in names})
        if names:
            await self._update_models(specifications, names)
        self.labels = nvidia.node_labels(names, self._models)
        return [
            DeviceInfo(name, healthy=not problem, message=problem, attributes=self._attributes(name))
            for name, problem in problems.items()
        ]

    def _attributes(self, name: str) -> dict[str, str]:
        return {"model": self._models[name].product} if name in self._models else {}

    async def _update_models(self, specifications: Sequence[Specification], names: Sequence[str]) -> None:
        self._lists_since_query += 1
        is_retry_due = not self._models and self._lists_since_query >= RETRY_LISTS
        if self._query is None and (specifications != self._queried or is_retry_due):
            self._queried = specifications
            self._lists_since_query = 0
            self._query = asyncio.get_running_loop().run_in_executor(None, query_models, specifications, names)
        if self._query is None:
            return
        await asyncio.wait([self._query], timeout=WAIT_SECONDS)
        if self._query.done():
            query = self._query
            self._query = None
            self._models = query.result() or self._models
            if not self._models:
                log.warning("gpu_models_unknown", reason="neither NVML nor nvidia-smi described the GPUs")
