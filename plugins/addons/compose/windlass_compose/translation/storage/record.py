"""The record of where a project keeps its data: a ConfigMap that only `--delete-data` deletes.

The workloads cannot be that record, because data outlives a removed service and a deleted project.
"""

import json
from collections.abc import Mapping
from dataclasses import asdict, fields

from windlass import Obj
from windlass_compose.markers import HOLDS_DATA
from windlass_compose.names import object_name
from windlass_compose.translation.drafts import Project
from windlass_compose.translation.inputs import Kind, Storage, TranslationError

KEY = "mounts.json"


def record_name(project: str) -> str:
    """Return the name of a project's record."""
    return f"{object_name(project)}--storage"


def record_manifests(project: Project) -> list[Obj]:
    """Return the record, unless it would be empty."""
    if not project.storage:
        return []
    entries = {}
    for key, storage in project.storage.items():
        entries[key] = {name: value for name, value in asdict(storage).items() if value}
    data = {KEY: json.dumps(entries, indent=1, sort_keys=True)}
    manifest = project.manifest("v1", "ConfigMap", record_name(project.model["name"]), data=data)
    manifest["metadata"]["annotations"] = {HOLDS_DATA: "the record of where the project's data is"}
    return [manifest]


def parse_record(record: Obj) -> Mapping[str, Storage]:
    """Return the entries of a stored record. Raises TranslationError, since a guess could swap a service's data."""
    known = {field.name for field in fields(Storage)} - {"kind"}
    try:
        return {
            key: Storage(Kind(entry["kind"]), **{name: entry[name] for name in known & entry.keys()})
            for key, entry in json.loads(record["data"][KEY]).items()
        }
    except (AttributeError, KeyError, TypeError, ValueError) as error:
        name = record["metadata"]["name"]
        namespace = record["metadata"]["namespace"]
        raise TranslationError(
            f"the ConfigMap {namespace}/{name}, which records where the project's data is, is damaged or from a newer "
            f"release ({error}); upgrade this command, or correct the ConfigMap"
        ) from None
