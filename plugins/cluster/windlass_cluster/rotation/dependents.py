"""What will stop working when the old keys are dropped, as far as the cluster can know, and what to do about it."""

import base64
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple

from windlass.apimachinery.types import Obj
from windlass.apis.resources import CERTIFICATESIGNINGREQUESTS, CLUSTERROLEBINDINGS, PODS, ROLEBINDINGS, SECRETS
from windlass.auth.pki import CertificateAuthority
from windlass.auth.service_accounts.keys import KEY_FILE
from windlass.client import Client
from windlass.client.kubeconfig import parse_kubeconfig
from windlass.clock import parse_rfc3339
from windlass.config.text import read_text
from windlass.errors import ConfigError
from windlass_auth.authenticators.bootstrap_tokens import NAMESPACE
from windlass_auth.ingress import INGRESS_USER
from windlass_cluster.rotation.api_objects import BOOTSTRAP_SECRETS, TOKEN_SECRETS, is_waiting, list_all
from windlass_cluster.rotation.staging import Staging


class Dependents(NamedTuple):
    """Things that depend on the old keys in the same way."""

    what: str
    names: Sequence[str]
    fix: str


@dataclass(frozen=True, slots=True)
class Inventory:
    """The objects that can depend on the old keys. `pods` are the running ones."""

    pods: Sequence[Obj]
    subjects: Sequence[Obj]
    token_secrets: Sequence[Obj]
    bootstrap_tokens: Sequence[Obj]
    requests: Sequence[Obj]

    @classmethod
    async def read(cls, client: Client) -> Inventory:
        """List them."""
        bindings = [*await list_all(client, CLUSTERROLEBINDINGS), *await list_all(client, ROLEBINDINGS)]
        return cls(
            await list_all(client, PODS, selector="status.phase=Running"),
            [
                {"namespace": binding["metadata"].get("namespace", ""), **subject}
                for binding in bindings
                for subject in binding.get("subjects") or ()
            ],
            await list_all(client, SECRETS, selector=TOKEN_SECRETS),
            await list_all(client, SECRETS, NAMESPACE, BOOTSTRAP_SECRETS),
            await list_all(client, CERTIFICATESIGNINGREQUESTS),
        )


def pods_with_stale_files(inventory: Inventory, uids: Collection[str]) -> Dependents:
    """Return the running pods among those that their nodes have reported."""
    return Dependents(
        "Pods with a mounted file that has only the old CA or an old token",
        [_name(pod) for pod in inventory.pods if pod["metadata"]["uid"] in uids],
        "If it is your own copy of the CA, update that ConfigMap or Secret. Otherwise delete the pod.",
    )


def other_dependents(inventory: Inventory, staging: Staging, kubeconfigs: Iterable[Path]) -> Iterator[Dependents]:
    """Yield what may depend on the old keys, which only the operator can judge."""
    reissued = datetime.fromtimestamp((staging.pki / "ca.key").stat().st_mtime, UTC)
    yield Dependents(
        "Pods that have API permissions and started before the new certificates",
        _api_clients(inventory, reissued),
        "Many clients read ca.crt only at start. Unless yours reload it, use `windlass rollout restart`.",
    )
    yield Dependents(
        "Kubeconfigs with an old certificate",
        [str(path) for path in kubeconfigs if _has_old_certificate(path, staging)],
        "Run `windlass kubeconfig --merge`, or copy admin.kubeconfig again.",
    )
    yield Dependents(
        "Users and groups with role bindings",
        _people(inventory),
        "For each who has a certificate, run `windlass rotate-ca sign NAME.csr`. All need the new kube-root-ca.crt.",
    )
    yield Dependents(
        "Secrets with a ServiceAccount token",
        list(map(_name, inventory.token_secrets)) if (staging.directory / KEY_FILE).exists() else [],
        "`finish` replaces their tokens. Copy them again afterwards.",
    )
    yield Dependents(
        "Bootstrap tokens and approved signing requests",
        list(map(_name, [*inventory.bootstrap_tokens, *filter(is_waiting, inventory.requests)])),
        "`finish` deletes them. Create them again afterwards.",
    )


def _api_clients(inventory: Inventory, since: datetime) -> list[str]:
    """Return the pods that may call the API and have a container that started before `since`.

    Nearly every pod mounts a token, but only one whose account is bound to a role has a use for it.
    """
    accounts = {
        (subject["namespace"], subject["name"]) for subject in inventory.subjects if subject["kind"] == "ServiceAccount"
    }
    return [
        _name(pod)
        for pod in inventory.pods
        if (pod["metadata"]["namespace"], pod["spec"].get("serviceAccountName")) in accounts
        and any(started <= since for started in _start_times(pod))
    ]


def _start_times(pod: Obj) -> Iterator[datetime]:
    for status in (*pod["status"].get("initContainerStatuses", ()), *pod["status"].get("containerStatuses", ())):
        started = ((status.get("state") or {}).get("running") or {}).get("startedAt")
        if started:
            yield parse_rfc3339(started)


def _people(inventory: Inventory) -> list[str]:
    people = (subject for subject in inventory.subjects if subject["kind"] != "ServiceAccount")
    own = ("system:", INGRESS_USER)
    return sorted(
        {f"{subject['kind'].lower()} {subject['name']}" for subject in people if not subject["name"].startswith(own)}
    )


def _has_old_certificate(path: Path, staging: Staging) -> bool:
    old = CertificateAuthority(staging.previous)
    with suppress(OSError, ValueError, ConfigError):  # a file that kubectl cannot use either
        for entry in parse_kubeconfig(read_text(path, "kubeconfig"), path).get("users") or ():
            data = (entry.get("user") or {}).get("client-certificate-data")
            if data and old.trusts(base64.b64decode(str(data))):
                return True
    return False


def _name(obj: Obj) -> str:
    return "/".join(filter(None, (obj["metadata"].get("namespace"), obj["metadata"]["name"])))
