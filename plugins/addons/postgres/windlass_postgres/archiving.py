"""The parts of a pod through which pgBackRest reaches its archive. Pure."""

import re
from datetime import UTC, datetime

from windlass import Obj, ObjView
from windlass_postgres.names import SCRIPTS, Names

S3_URL = re.compile(r"s3:https://(?P<host>[\w.-]+)(?::(?P<port>\d+))?/(?P<bucket>[\w.-]+)(?P<prefix>(?:/[\w.-]+)*)/?")
DIRECTORY_URL = re.compile(r"(?:/(?!\.\.(?:/|$))[^/\0]+)+/?")
S3_KEYS = {
    "AWS_ACCESS_KEY_ID": "PGBACKREST_REPO1_S3_KEY",
    "AWS_SECRET_ACCESS_KEY": "PGBACKREST_REPO1_S3_KEY_SECRET",
    "AWS_SESSION_TOKEN": "PGBACKREST_REPO1_S3_TOKEN",
    "AWS_DEFAULT_REGION": "PGBACKREST_REPO1_S3_REGION",
}
"""The keys of the Secret, and the variables that get them."""
CREDENTIALS = "/etc/windlass/archive"
PREPARE_DIRECTORY = '[ ! -e /repository/config ] || install -d -o 999 -g 999 -m 700 "/repository/$0" || true'
"""Without the repository's own file, the share is not mounted. The database then starts, and reports the archive."""


def add_archive(pod: Obj, names: Names, spec: ObjView) -> None:
    """Add the archive to the spec of a pod that has one container."""
    backup = spec["backup"]
    (container,) = pod["containers"]
    options = {
        "CONFIG": "/data/run/pgbackrest.conf",
        "STANZA": names.name,
        "PG1_PATH": "/data/postgres",
        "PG1_SOCKET_PATH": "/data/run",
        "LOCK_PATH": "/data/run",
        "LOG_LEVEL_FILE": "off",
        "COMPRESS_TYPE": "zst",
        "START_FAST": "y",
        "REPO1_BUNDLE": "y",
        "REPO1_CIPHER_TYPE": "aes-256-cbc",
        "REPO1_RETENTION_FULL_TYPE": "time",
        "REPO1_RETENTION_FULL": str(backup["retentionDays"]),
    }
    container["env"].append(_from_secret("PGBACKREST_REPO1_CIPHER_PASS", backup, "password"))
    folder = f"postgres/{names.namespace}"
    bucket = S3_URL.fullmatch(backup["url"])
    options |= _add_bucket(pod, backup, bucket, folder) if bucket else _add_directory(pod, backup, folder)
    variables = {f"PGBACKREST_{name}": value for name, value in options.items()}
    variables |= _restore_variables(spec.get("restore") or {})
    if not backup.get("readOnly"):
        variables["ARCHIVE_COMMAND"] = "pgbackrest archive-push %p"
    container["env"] += [{"name": name, "value": value} for name, value in variables.items()]
    if not backup.get("readOnly"):
        shared = {key: container[key] for key in ("image", "env", "volumeMounts", "securityContext")}
        pod["containers"].append({"name": "archive", "command": ["python3", f"{SCRIPTS}/archive.py"], **shared})


def _from_secret(variable: str, backup: ObjView, key: str, *, optional: bool = False) -> Obj:
    reference = {"name": backup["secretName"], "key": key, "optional": optional}
    return {"name": variable, "valueFrom": {"secretKeyRef": reference}}


def _add_bucket(pod: Obj, backup: ObjView, bucket: re.Match[str], folder: str) -> dict[str, str]:
    (container,) = pod["containers"]
    for key, variable in S3_KEYS.items():
        container["env"].append(_from_secret(variable, backup, key, optional=True))
    authority = {"secretName": backup["secretName"], "items": [{"key": "ca.crt", "path": "ca.crt"}], "optional": True}
    pod["volumes"].append({"name": "archive", "secret": authority})
    container["volumeMounts"].append({"name": "archive", "mountPath": CREDENTIALS})
    return {
        "REPO1_TYPE": "s3",
        "REPO1_PATH": f"{bucket['prefix']}/{folder}",
        "REPO1_S3_BUCKET": bucket["bucket"],
        "REPO1_S3_ENDPOINT": bucket["host"],
        "REPO1_S3_URI_STYLE": "path",
        "REPO1_STORAGE_PORT": bucket["port"] or "443",
    }


def _add_directory(pod: Obj, backup: ObjView, folder: str) -> dict[str, str]:
    (container,) = pod["containers"]
    is_read_only = bool(backup.get("readOnly"))
    pod["volumes"].append({"name": "archive", "hostPath": {"path": backup["url"], "type": "DirectoryOrCreate"}})
    mount = {"name": "archive", "mountPath": "/archive", "subPath": folder, "readOnly": is_read_only}
    container["volumeMounts"].append(mount)
    if not is_read_only:
        preparation = {
            "name": "prepare-archive",
            "image": container["image"],
            "command": ["sh", "-c", PREPARE_DIRECTORY, folder],
            "securityContext": {"runAsUser": 0, "runAsNonRoot": False},
            "volumeMounts": [{"name": "archive", "mountPath": "/repository"}],
        }
        pod["initContainers"] = [preparation]
    return {"REPO1_PATH": "/archive"}


def _restore_variables(restore: ObjView) -> dict[str, str]:
    if not restore:
        return {}
    variables = {"RESTORE_SOURCE": restore["source"]}
    if restore.get("time"):
        moment = datetime.fromisoformat(restore["time"]).astimezone(UTC)
        variables["RESTORE_TIME"] = moment.strftime("%Y-%m-%d %H:%M:%S.%f+00")
    return variables
