"""Databases of `windlass-postgres`, with the objects that Patroni would write."""

import json

from windlass_postgres.manifests import pod_template, stateful_set_spec
from windlass_postgres.names import Names
from windlass_postgres.observing import Observed
from windlass_postgres.settings import patroni_config

NAMES = Names("shop", "default")
PRIMARY = {"role": "primary", "state": "running", "xlog_location": 9 << 20}
STANDBY = {"role": "replica", "state": "running", "replication_state": "streaming", "xlog_location": 9 << 20}
STALLED = {"role": "replica", "state": "running", "xlog_location": 1 << 20}
BACKUP = {"url": "/mnt/backups", "secretName": "archive", "retentionDays": 14}


def database(**spec):
    metadata = {"name": "shop", "namespace": "default", "generation": 1}
    spec = {"instances": 3, "size": "10Gi", "version": 17, **spec}
    return {"apiVersion": "postgres.windlass.dev/v1", "kind": "Postgres", "metadata": metadata, "spec": spec}


def observed(*reports, down=(), lost=(), is_synchronous=True, before=None, **spec):
    """Return a database with an instance for each report. Instance N is on the node nN. `before` is an earlier spec."""
    wanted = database(**spec)
    earlier = wanted if before is None else database(**before)
    pods = {}
    claims = {}
    for ordinal, report in enumerate(reports):
        annotations = pod_template(earlier)["metadata"]["annotations"] | {"status": json.dumps(report)}
        pods[NAMES.pod(ordinal)] = {
            "metadata": {"name": NAMES.pod(ordinal), "annotations": annotations},
            "spec": {"nodeName": f"n{ordinal}"},
            "status": {"conditions": [{"type": "Ready", "status": str(ordinal not in down)}]},
        }
        claims[NAMES.claim(ordinal)] = {
            "metadata": {"name": NAMES.claim(ordinal)},
            "spec": {"resources": {"requests": {"storage": earlier["spec"]["size"]}}},
            "status": {"phase": "Bound"},
        }
    leader = next((name for name, report in zip(pods, reports, strict=True) if report["role"] == "primary"), "")
    voters = [name for name, report in zip(pods, reports, strict=True) if "replication_state" in report]
    annotations = {
        "": {"leader": leader},
        "-config": {"config": json.dumps(patroni_config(wanted["spec"], is_synchronous=is_synchronous))},
        "-sync": {"sync_standby": ",".join(voters)},
    }
    records = {NAMES.scope + suffix: {"metadata": {"annotations": one}} for suffix, one in annotations.items()}
    stateful_set = {"spec": stateful_set_spec(earlier, range(len(reports)), None)}
    return Observed(wanted, stateful_set, pods, claims, records, {f"n{ordinal}" for ordinal in lost})
