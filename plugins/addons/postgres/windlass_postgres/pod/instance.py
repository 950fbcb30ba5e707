"""Starts Patroni (`start`), creates the application's role (`set-up`), and switches over (`hand-over`)."""

import json
import os
import re
import shutil
import ssl
import subprocess
import sys
import urllib.request
from pathlib import Path
from typing import Any

DATA = Path("/data/postgres")
RUN = Path("/data/run")
SERVER = "/etc/windlass/server"
CA = f"{SERVER}/ca.crt"
CERTIFICATE = f"{SERVER}/tls.crt"
KEY = f"{SERVER}/tls.key"
ARCHIVE_CA = Path("/etc/windlass/archive/ca.crt")
SET_UP = r"""
\set password `cat /etc/windlass/server/password`
SELECT 'CREATE ROLE app LOGIN' WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = 'app') \gexec
SELECT 'CREATE DATABASE app OWNER app' WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = 'app') \gexec
ALTER ROLE app PASSWORD :'password';
"""


def bootstrap() -> dict[str, Any]:
    """Return how the first instance gets its data."""
    settings: dict[str, Any] = {
        "initdb": ["data-checksums", {"encoding": "UTF8"}, {"locale": "C.UTF-8"}],
        "post_bootstrap": f"python3 {__file__} set-up",
    }
    source = os.environ.get("RESTORE_SOURCE")
    if not source:
        return settings
    command = f"pgbackrest restore --stanza={source} --log-level-console=info"
    if "RESTORE_TIME" in os.environ:
        command += f" --type=time --target='{os.environ['RESTORE_TIME']}' --target-action=promote"
    restore = {"command": command, "no_params": True, "keep_existing_recovery_conf": True}
    return {**settings, "method": "pgbackrest", "pgbackrest": restore}


def configuration() -> dict[str, Any]:
    """Return this instance's part of Patroni's configuration. The instances log in with their certificate."""
    address = os.environ["POD_IP"]
    host = f"[{address}]" if ":" in address else address
    login = {"sslmode": "verify-ca", "sslrootcert": CA, "sslcert": CERTIFICATE, "sslkey": KEY}
    return {
        "scope": os.environ["SCOPE"],
        "name": os.environ["POD_NAME"],
        "log": {"level": "INFO", "deduplicate_heartbeat_logs": True},
        "kubernetes": {
            "namespace": os.environ["NAMESPACE"],
            "labels": {},
            "scope_label": "postgres.windlass.dev/scope",
            "role_label": "postgres.windlass.dev/role",
            "use_endpoints": True,
            "pod_ip": address,
            "ports": [{"name": "postgres", "port": 5432}],
        },
        "restapi": {
            "listen": f"{'[::]' if ':' in address else '0.0.0.0'}:8008",  # noqa: S104
            "connect_address": f"{host}:8008",
            "cafile": CA,
            "certfile": CERTIFICATE,
            "keyfile": KEY,
            "verify_client": "optional",  # required for all requests that change something
        },
        # With a client certificate, `insecure` skips only the comparison of the host name.
        "ctl": {"cacert": CA, "certfile": CERTIFICATE, "keyfile": KEY, "insecure": True},
        "watchdog": {"mode": "off"},
        "bootstrap": bootstrap(),
        "postgresql": {
            "listen": "*:5432",
            "connect_address": f"{host}:5432",
            "data_dir": str(DATA),
            "pgpass": str(RUN / "pgpass"),
            "use_unix_socket": True,
            "use_unix_socket_repl": True,
            "authentication": {
                "superuser": {"username": "postgres", **login},
                "replication": {"username": "replicator", **login},
            },
            # With a slot, pg_basebackup would confirm waiting commits, although its copy is not usable yet.
            "basebackup": ["no-slot", {"checkpoint": "fast"}],
            "pg_ident": ["instances instance postgres", "instances instance replicator"],
            "pg_hba": [
                "local all all trust",
                "local replication all trust",
                "hostssl replication replicator all cert map=instances",
                "hostssl all postgres,replicator all cert map=instances",
                "hostssl all all all scram-sha-256",
            ],
            "parameters": {
                "unix_socket_directories": str(RUN),
                "ssl": "on",
                "ssl_ca_file": CA,
                "ssl_cert_file": CERTIFICATE,
                "ssl_key_file": KEY,
                "archive_mode": "on" if "ARCHIVE_COMMAND" in os.environ else "off",
                "archive_command": os.environ.get("ARCHIVE_COMMAND", ""),
                "archive_timeout": "60s",
            },
        },
    }


def archive_defaults() -> str:
    """Return pgBackRest's file, with what depends on the optional keys of the Secret. Variables take precedence."""
    region = re.search(r"\b[a-z]{2}-[a-z]+-\d\b", os.environ.get("PGBACKREST_REPO1_S3_ENDPOINT", ""))
    lines = ["[global]", f"repo1-s3-region={region[0] if region else 'us-east-1'}"]
    if ARCHIVE_CA.exists():
        lines.append(f"repo1-storage-ca-file={ARCHIVE_CA}")
    return "\n".join([*lines, ""])


def check_version() -> None:
    """Exit unless the image and the data have the major version of the spec."""
    wanted = os.environ["MAJOR_VERSION"]
    printed = subprocess.run(["postgres", "-V"], capture_output=True, text=True, check=True).stdout  # noqa: S607
    if not printed.startswith(f"postgres (PostgreSQL) {wanted}."):
        sys.exit(f"spec.version is {wanted}, but the image has {printed}")
    stored = DATA / "PG_VERSION"
    if stored.exists() and stored.read_text().strip() != wanted:
        sys.exit(f"spec.version is {wanted}, but the volume has the data of PostgreSQL {stored.read_text()}")


def start() -> None:
    """Become Patroni."""
    for program in ("postgres", "patroni"):
        if not shutil.which(program):
            sys.exit(f"the image has no {program} for PostgreSQL {os.environ['MAJOR_VERSION']} in {os.environ['PATH']}")
    check_version()
    RUN.mkdir(mode=0o700, exist_ok=True)
    # After a power failure, the process ID in a lock file may be that of another process of the new container.
    for stale in (*RUN.glob(".s.PGSQL.*"), DATA / "postmaster.pid"):
        stale.unlink(missing_ok=True)
    if DATA.exists():
        DATA.chmod(0o700)  # a restored volume may have got the permissions of fsGroup
    (RUN / "pgbackrest.conf").write_text(archive_defaults())
    path = RUN / "patroni.yaml"
    path.write_text(json.dumps(configuration()))
    os.execvp("patroni", ["patroni", str(path)])  # noqa: S606, S607


def set_up() -> None:
    """Create the application's role and database. A restored database has them, with the original's password."""
    command = ["psql", "--no-psqlrc", "--quiet", "--set=ON_ERROR_STOP=1", "--dbname", sys.argv[2]]
    subprocess.run(command, input=SET_UP, text=True, check=True)  # noqa: S603


def hand_over() -> None:
    """Let a standby become the primary. Patroni rejects the request if this is a standby, or if none can."""
    context = ssl.create_default_context(cafile=CA)
    context.check_hostname = False
    context.load_cert_chain(CERTIFICATE, KEY)
    url = f"https://{configuration()['restapi']['connect_address']}/switchover"
    body = json.dumps({"leader": os.environ["POD_NAME"]}).encode()
    try:
        urllib.request.urlopen(url, body, timeout=60, context=context).close()
    except OSError as error:
        sys.stderr.write(f"no switchover: {error}\n")


if __name__ == "__main__":
    {"start": start, "set-up": set_up, "hand-over": hand_over}[sys.argv[1]]()
