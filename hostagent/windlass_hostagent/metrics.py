"""The kubelet's series about its own work, for its usual alerts and dashboard. They change only when work is done."""

import math
import time
from collections.abc import Awaitable

from prometheus_client import Counter, Gauge, Histogram

BUCKETS = (0.005, 0.025, 0.1, 0.5, 1.0, 2.5, 10.0, 30.0, 60.0, 120.0, 600.0)

POD_SYNCS = Histogram(
    "kubelet_pod_worker_duration_seconds", "Duration of one sync of a pod", ["operation_type"], buckets=BUCKETS
)
POD_STARTS = Histogram(
    "kubelet_pod_start_duration_seconds", "Time from a pod's arrival until its first container starts", buckets=BUCKETS
)
RELISTS = Histogram(
    "kubelet_pleg_relist_duration_seconds", "Duration of listing all containers, to find missed events", buckets=BUCKETS
)
RELIST_INTERVALS = Histogram("kubelet_pleg_relist_interval_seconds", "Time between such listings", buckets=BUCKETS)
RUNTIME_CALLS = Counter("kubelet_runtime_operations", "Runtime calls that start or stop pods", ["operation_type"])
RUNTIME_ERRORS = Counter("kubelet_runtime_operations_errors", "Runtime calls that failed", ["operation_type"])
RUNTIME_SECONDS = Histogram(
    "kubelet_runtime_operations_duration_seconds", "Duration of runtime calls", ["operation_type"], buckets=BUCKETS
)
STORAGE_SECONDS = Histogram(
    "storage_operation_duration_seconds",
    "Duration of mounting or unmounting a pod's volume",
    ["operation_name", "volume_plugin", "status"],
    buckets=BUCKETS,
)
STORAGE_ERRORS = Counter("storage_operation_errors", "Failed mounts and unmounts", ["operation_name", "volume_plugin"])
# These three only grow. They are gauges because the library would append `_total` to the names of counters.
EVICTIONS = Gauge("kubelet_evictions", "Pods evicted since the agent started", ["eviction_signal"])
CLIENT_RENEWAL_ERRORS = Gauge(
    "kubelet_certificate_manager_client_expiration_renew_errors", "Failed renewals of the node's certificate"
)
SERVER_RENEWAL_ERRORS = Gauge("kubelet_server_expiration_renew_errors", "Failed renewals of the node's certificate")
CLIENT_TTL = Gauge("kubelet_certificate_manager_client_ttl_seconds", "Seconds until the node's certificate expires")
SERVER_TTL = Gauge("kubelet_certificate_manager_server_ttl_seconds", "Seconds until the node's certificate expires")
for _ttl in (CLIENT_TTL, SERVER_TTL):
    _ttl.set(math.inf)  # 0 would raise an alert on a node that does not renew its certificate


async def runtime_call[T](operation: str, call: Awaitable[T]) -> T:
    """Await and count a call of the runtime. `operation` is the kubelet's name for it."""
    errors = RUNTIME_ERRORS.labels(operation)
    RUNTIME_CALLS.labels(operation).inc()
    with RUNTIME_SECONDS.labels(operation).time(), errors.count_exceptions():
        return await call


async def storage_call[T](operation: str, plugin: str, call: Awaitable[T]) -> T:
    """Await and count a mount or an unmount. One that is cancelled, as by a timeout, counts as failed."""
    errors = STORAGE_ERRORS.labels(operation, plugin)
    started = time.perf_counter()
    status = "fail-unknown"
    try:
        result = await call
    except BaseException:
        errors.inc()
        raise
    else:
        status = "success"
        return result
    finally:
        STORAGE_SECONDS.labels(operation, plugin, status).observe(time.perf_counter() - started)
