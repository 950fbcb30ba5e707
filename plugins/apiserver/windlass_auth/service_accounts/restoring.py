"""Keeps the tokens of ServiceAccounts revoked in a restore.

A token names the UID of its account. So a deleted account can come back for its pods, with another UID.
"""

from windlass.apimachinery.names import ACCOUNT_TOKEN_TYPE
from windlass.apimachinery.types import Obj, ObjView
from windlass.apis.resources import SECRETS, SERVICEACCOUNTS
from windlass.plugin.interfaces.restore import Restore
from windlass.plugin.interfaces.stored_objects import StoredObjects

SEE = "(see --allow-revoked-access)"


def keep(restore: Restore) -> None:
    """Keep the accounts' present UIDs, and the present tokens in Secrets."""
    present = restore.present
    if present and not restore.allows_revoked_access:
        _replace_uids(restore, present)
    elif present:
        revived = _replaced_accounts(restore, present)
        restore.access += [f"the tokens of serviceaccount {restore.name_of(account)}" for account in revived]
    restore.note(f"leave token Secrets as they are now {SEE}", restore.keep_revoked(SECRETS, _has_token))
    for secret in filter(_has_token, restore.objects.of(SECRETS)):
        is_present = present is not None and secret == present.counterpart(SECRETS, secret)
        is_former = secret == restore.backup.counterpart(SECRETS, secret)
        if (restore.has_newer_keys and not is_present) or (restore.allows_old_keys and not is_former):
            secret.get("data", {}).pop("token", None)  # another key has signed it, and the manager fills in a new one
        elif not is_present:
            restore.access.append(f"the token in Secret {restore.name_of(secret)}")


def _replaced_accounts(restore: Restore, present: StoredObjects) -> list[Obj]:
    uids = {account["metadata"]["uid"] for account in present.of(SERVICEACCOUNTS)}
    return [account for account in restore.objects.of(SERVICEACCOUNTS) if account["metadata"]["uid"] not in uids]


def _replace_uids(restore: Restore, present: StoredObjects) -> None:
    accounts = _replaced_accounts(restore, present)
    for account in accounts:
        current = present.counterpart(SERVICEACCOUNTS, account)
        identity = current["metadata"] if current else restore.objects.new_identity()
        account["metadata"]["uid"] = identity["uid"]
    restore.note(f"keep the earlier tokens of ServiceAccounts revoked {SEE}", map(restore.name_of, accounts))


def _has_token(secret: ObjView) -> bool:
    return secret.get("type") == ACCOUNT_TOKEN_TYPE
