"""The restore rules of `windlass-cluster`: what `rotate-ca`, `token` and the options of `up` keep in the store."""

from collections.abc import Callable

from windlass.apimachinery.names import ROOT_CA
from windlass.apimachinery.types import ObjView
from windlass.apis.resources import CERTIFICATESIGNINGREQUESTS, CONFIGMAPS, PERSISTENTVOLUMES, SECRETS, SERVICES
from windlass.clock import SystemClock, rfc3339
from windlass.plugin.hostfs.files import read_or_empty
from windlass.plugin.interfaces.restore import Restore
from windlass_auth.authenticators import bootstrap_tokens
from windlass_cluster.api_address import service
from windlass_cluster.joining.bootstrap import INFO_NAME, INFO_NAMESPACE
from windlass_cluster.rotation.api_objects import AGGREGATION_SETTINGS, is_waiting
from windlass_cluster.volumes import CLAIM_NAMES
from windlass_hostlib import encryption


def keep(restore: Restore) -> None:
    """Keep the CA, the revocations, and the settings that the machines have applied."""
    _keep_authorities(restore)
    _keep_join_tokens_revoked(restore)
    # Nodes cannot skip a stage of the encryption, so it stays in either direction.
    if restore.keep_present(CONFIGMAPS, _named(encryption.NAMESPACE, encryption.CONFIG_MAP)):
        restore.notes.append("keep the present setting and keys of the encrypted network")
    if restore.keep_present(SERVICES, _named(service.NAMESPACE, service.NAME)):
        restore.notes.append("keep the present setting of --api-address")
    if restore.present is None:
        _warn_of_newer_state(restore)


def forget_machines(restore: Restore) -> None:
    """Remove the API's shared address, which belongs to the old network."""
    if restore.remove_all(SERVICES, _named(service.NAMESPACE, service.NAME)):
        restore.notes.append("turn off --api-address")


def _named(namespace: str, name: str) -> Callable[[ObjView], bool]:
    return lambda obj: Restore.name_of(obj) == f"{namespace}/{name}"


def _keep_authorities(restore: Restore) -> None:
    """Keep pods, joining machines and aggregated API servers from trusting a replaced CA."""
    published = restore.backup.get(CONFIGMAPS, ROOT_CA, "kube-system")
    if published and (restore.allows_old_keys or (restore.present is None and not restore.has_newer_keys)):
        restore.access.append("the administrator's kubeconfigs and other certificates, if the CA is the backup's")
    if restore.allows_old_keys:
        return
    for where in (_named(INFO_NAMESPACE, INFO_NAME), _named("kube-system", AGGREGATION_SETTINGS)):
        if restore.has_newer_keys:
            restore.remove_all(CONFIGMAPS, where)  # they are published again
        restore.keep_existing(CONFIGMAPS, where)
    current = restore.present.get(CONFIGMAPS, ROOT_CA, "kube-system") if restore.present else None
    for config_map in restore.objects.of(CONFIGMAPS):
        if config_map["metadata"]["name"] != ROOT_CA:
            continue
        if current:
            config_map["data"] = current.get("data", {})
        elif restore.has_newer_keys:
            restore.objects.remove(CONFIGMAPS, config_map)


def _keep_join_tokens_revoked(restore: Restore) -> None:
    """Keep deleted join tokens deleted, and approved signing requests too: both lead to a valid certificate."""
    is_revoked_by_rotation = restore.present is None and restore.has_newer_keys and not restore.allows_revoked_access
    revoke = restore.remove_all if is_revoked_by_rotation else restore.keep_revoked
    # The garbage collector deletes the Secrets that belong to a token.
    restore.note("keep join tokens revoked (see --allow-revoked-access)", revoke(SECRETS, _is_join_token))
    requests = revoke(CERTIFICATESIGNINGREQUESTS, is_waiting)
    restore.note("do not sign requests again (see --allow-revoked-access)", requests)
    now = rfc3339(SystemClock().now())
    for secret in filter(_is_join_token, restore.revived(SECRETS)):
        data = bootstrap_tokens.token_data(secret)
        expiration = data.get("expiration")
        if not expiration or expiration >= now:
            restore.access.append(f"join token {data.get('token-id')}")


def _is_join_token(secret: ObjView) -> bool:
    return secret.get("type") == bootstrap_tokens.SECRET_TYPE


def _warn_of_newer_state(restore: Restore) -> None:
    """Without the store, this machine's files are the only sign of what has happened since the backup."""
    for record in sorted(restore.data_dir.glob(CLAIM_NAMES)):
        if restore.backup.get(PERSISTENTVOLUMES, record.name) is None:
            restore.warnings.append(
                f"claim {read_or_empty(record)} got the volume {record.name} after the backup, and loses it. "
                f"Its files stay in {record.parents[1] / 'volumes'}"
            )
    has_tunnels = any(restore.data_dir.glob(f"agent/*/network/{encryption.DIRECTORY}/{encryption.TUNNELS}"))
    stored = restore.backup.get(CONFIGMAPS, encryption.CONFIG_MAP, encryption.NAMESPACE) or {}
    setting = encryption.Setting.parse(stored.get("data", {}).get(encryption.KEY, ""))
    if has_tunnels and setting.stage is encryption.Stage.OFF:
        restore.warnings.append("the backup's network is not encrypted; start with `windlass up --encrypt`")
