"""Brings back the one output of a run without a launcher."""

import os
import tarfile
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path

from windlass import Obj, WindlassError
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS
from windlass.commands import Scope
from windlass.objects import annotations_of
from windlass_cli.public import run_in_container
from windlass_run import names, states
from windlass_run.arrays import trial_number
from windlass_run.extraction import Extraction
from windlass_run.programs import Report
from windlass_run.readers import Readers, index_of
from windlass_run.workdir.records import record_path, remove_old_records

PACK = """import sys, tarfile
with tarfile.open(fileobj=sys.stdout.buffer, mode='w|', bufsize=1 << 16) as tar: tar.add(sys.argv[1], '.')"""
PACKING = {"py": ["python", "-I", "-c", PACK], "sh": ["sh", "-c", 'exec tar -cf - -C "$0" .']}


def remember_directory(job: Obj, directory: Path) -> None:
    """Record where a run's output goes. In the Job, other users of the namespace could change that."""
    record = record_path(job)
    with suppress(OSError):  # the output then goes to a directory with the run's name
        record.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        record.symlink_to(directory)
    remove_old_records()


def remembered_directory(job: Obj) -> Path | None:
    """Return the directory that was named when the run was submitted from this machine."""
    with suppress(OSError):
        return record_path(job).readlink()
    return None


def fetch(scope: Scope, job: Obj, extraction: Extraction, report: Report) -> None:
    """Copy a run's output, as far as it can be read. Raises WindlassError if a part cannot."""
    claims = scope.items(PERSISTENTVOLUMECLAIMS, f"{names.LABEL}={job['metadata']['name']}")
    claims = [claim for claim in claims if claim["spec"].get("volumeName")]  # the others had no pod
    # Of files with the same path, that of the last attempt stays, and that of the lowest rank.
    claims.sort(key=lambda claim: (-index_of(claim), claim["metadata"]["creationTimestamp"]))
    language = "py" if annotations_of(job)[names.OUTPUT] == "python" else "sh"
    readers = Readers(job, claims, language, report)
    failures = []
    try:
        for claim in claims:
            name = claim["metadata"]["name"]
            prefix = [str(trial_number(job, index_of(claim)))] if states.is_array(job) else []
            try:
                pod = scope.run_light(partial(readers.pod_for, claim=name))
                _copy(scope, pod, [*PACKING[language], f"{names.CLAIMS_PATH}/{name}"], extraction, prefix)
            except WindlassError as error:
                failures.append(str(error))
    finally:
        scope.run_light(readers.close)
    if failures:
        raise WindlassError(f"the output is incomplete: {'; '.join(dict.fromkeys(failures))}")


def _copy(scope: Scope, pod: Obj, command: Sequence[str], extraction: Extraction, prefix: Sequence[str]) -> None:
    reading, writing = os.pipe()

    def unpack() -> None:
        with os.fdopen(reading, "rb") as stream:
            extraction.unpack(stream, prefix)
            while stream.read(1 << 16):  # the archive's padding
                pass

    code = 0
    with ThreadPoolExecutor(1) as thread:
        unpacking = thread.submit(unpack)
        with suppress(BrokenPipeError), os.fdopen(writing, "wb") as stream:  # `unpacking` has the cause
            code = run_in_container(scope, pod, names.CONTAINER, command, stdout=stream)
    error = unpacking.exception()
    if isinstance(error, OSError):
        raise WindlassError(f"cannot write to {extraction.directory}: {error.strerror}") from error
    if code or isinstance(error, tarfile.TarError):
        raise WindlassError(f"packing it failed with status {code}" if code else f"its archive is damaged: {error}")
    unpacking.result()
