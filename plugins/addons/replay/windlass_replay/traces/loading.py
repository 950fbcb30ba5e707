"""Reads trace files with the registered formats, and merges them into one Workload."""

import gzip
import io
import math
import zlib
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from windlass.documents import EncodingError, decode_text
from windlass.errors import WindlassError
from windlass.plugin.traces import TraceFormat, TraceNode, TraceTask, Workload
from windlass_replay.traces.sizes import check_sizes

MAX_FILE_BYTES = 2**30
CHUNK_BYTES = 2**20
GZIP_MAGIC = b"\x1f\x8b"
ZIP_MAGIC = b"PK\x03\x04"


def load_workload(paths: Sequence[str | Path], formats: Mapping[str, TraceFormat]) -> Workload:
    """Return the nodes and tasks of all files."""
    parts = [_read(str(path), formats) for path in paths]
    nodes = [node for part in parts for node in part.nodes]
    nodes = nodes or next((list(part.default_nodes) for part in parts if part.default_nodes), [])
    tasks = [task for part in parts for task in part.tasks]
    skipped = {
        f"{path}: {reason}": count
        for path, part in zip(paths, parts, strict=True)
        for reason, count in part.skipped.items()
    }
    names = ", ".join(map(str, paths))
    reasons = "".join(f"\n{reason}: {count} skipped" for reason, count in skipped.items())
    if not nodes:
        raise WindlassError(f"no nodes in {names}; add a file of nodes, such as a CSV with node,cpu,memory{reasons}")
    if not tasks:
        raise WindlassError(f"no tasks in {names}; add a file of tasks, such as a CSV with task,cpu,memory{reasons}")
    name, count = Counter(node.name for node in nodes).most_common(1)[0]
    if count > 1:
        raise WindlassError(f"the node {name!r} is listed {count} times in {names}; give each node its own name")
    fitting = _divide_tasks(tasks, nodes)
    if not fitting:
        raise WindlassError(f"every job in {names} is larger than the cluster; add nodes")
    if len(fitting) < len(tasks):
        skipped["jobs that are larger than the cluster"] = len(tasks) - len(fitting)
    return Workload(nodes, fitting, [obj for part in parts for obj in part.objects], skipped=skipped)


def _read(path: str, formats: Mapping[str, TraceFormat]) -> Workload:
    try:
        text = decode_text(_content(path))
    except EncodingError as error:
        raise WindlassError(f"{path}: {error}") from None
    if not text.strip():
        raise WindlassError(f"{path} is empty")
    if not formats:
        raise WindlassError(f"no trace format is loaded to read {path}; unblock the plugin windlass-scheduler-traces")
    for trace_format in formats.values():
        if trace_format.claims(path, text):
            workload = trace_format.read(path, text)
            check_sizes(workload, path)
            return workload
    first_line = text.lstrip().partition("\n")[0][:80]
    raise WindlassError(
        f"{path} is in none of the trace formats ({', '.join(formats)}): it starts with "
        f"{first_line!r}; a CSV needs a header with the column `node` or `task`"
    )


def _read_to_limit(file: io.BufferedIOBase) -> bytearray:
    """Read in chunks, because `read(size)` allocates `size` bytes first."""
    content = bytearray()
    while len(content) <= MAX_FILE_BYTES:
        chunk = file.read(CHUNK_BYTES)
        if not chunk:
            break
        content += chunk
    return content


def _content(path: str) -> bytes:
    try:
        with Path(path).open("rb") as file:
            content = _read_to_limit(file)
        if content.startswith(GZIP_MAGIC):
            content = _read_to_limit(gzip.GzipFile(fileobj=io.BytesIO(content)))
    except (EOFError, zlib.error, gzip.BadGzipFile) as error:
        raise WindlassError(f"{path} is a damaged gzip file ({error}); copy or download it again") from error
    except OSError as error:
        raise WindlassError(f"cannot read {path}: {error.strerror}") from error
    if len(content) > MAX_FILE_BYTES:
        raise WindlassError(f"{path} is larger than {MAX_FILE_BYTES >> 20} MiB; replay a part of it")
    if content.startswith(ZIP_MAGIC):
        raise WindlassError(f"{path} is a ZIP archive or a workbook; unpack it, or save the sheet as CSV")
    return bytes(content)


def _divide_tasks(tasks: Sequence[TraceTask], nodes: Sequence[TraceNode]) -> list[TraceTask]:
    """Split the divisible tasks into pods. One that can never start is left out, since its pods would block others."""
    sizes = Counter(TraceNode("", node.cpu_millis, node.memory_bytes) for node in nodes)
    typical = max(sizes, key=lambda size: size.cpu_millis * sizes[size])
    fitting = []
    for task in tasks:
        if not task.is_divisible:
            fitting.append(task)
            continue
        divided = _divided(task, typical)
        if divided.pods <= sum(count * _pods_that_fit(divided, size) for size, count in sizes.items()):
            fitting.append(divided)
    return fitting


def _pods_that_fit(task: TraceTask, node: TraceNode) -> int:
    by_cpu = node.cpu_millis // max(1, task.cpu_millis)
    return min(by_cpu, node.memory_bytes // max(1, task.memory_bytes)) if node.memory_bytes else by_cpu


def _divided(task: TraceTask, node: TraceNode) -> TraceTask:
    """Return the task as the fewest equal pods that each fit the node."""
    pods = max(1, math.ceil(task.cpu_millis / max(1, node.cpu_millis)))
    if node.memory_bytes:
        pods = max(pods, math.ceil(task.memory_bytes / node.memory_bytes))
    return replace(
        task, pods=pods, cpu_millis=task.cpu_millis // pods, memory_bytes=task.memory_bytes // pods, is_divisible=False
    )
