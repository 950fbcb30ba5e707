"""Opens a repository with its Secret, and gives the nodes a password of their own.

The user's password also protects the cluster's backup, so no node may learn it.
"""

import asyncio
import hashlib
from dataclasses import replace

from windlass import Obj
from windlass.apis.resources import SECRETS
from windlass.objects import get_controller_of, new_controller_ref
from windlass_backups.builtin_objects import secret_data
from windlass_backups.controllers.cluster import Cluster
from windlass_backups.lookups import find
from windlass_backups.names import SECRET_NAMESPACE, node_secret_name
from windlass_backups.restic.errors import ResticError
from windlass_backups.restic.locations import PASSWORD, SECRET_KEYS
from windlass_backups.restic.repository import Repository
from windlass_backups.writers.identity import origin_of

SCRYPT_COST = 2**15


async def open_repository(cluster: Cluster, repository: Obj) -> Repository:
    """Return a repository with the user's credentials. It does not wait for locks. Raises ResticError."""
    name = repository["spec"]["secretName"]
    secret = await find(cluster.client, SECRETS, name, SECRET_NAMESPACE)
    if secret is None:
        raise ResticError("SecretNotFound", f"Secret {SECRET_NAMESPACE}/{name} does not exist")
    credentials = {key: value for key, value in secret_data(secret).items() if key in SECRET_KEYS}
    return Repository(repository["spec"]["url"], credentials, lock_wait_seconds=0)


async def admit_nodes(cluster: Cluster, repository: Obj, restic: Repository) -> None:
    """Ensure that the nodes' Secret opens the repository. Raises ResticError."""
    name = node_secret_name(repository["metadata"]["name"])
    secret = await find(cluster.client, SECRETS, name, SECRET_NAMESPACE)
    password = secret_data(secret).get(PASSWORD)
    if not password:
        password = await asyncio.to_thread(_derive, restic.secret[PASSWORD], origin_of(cluster.id()))
    credentials = {**restic.secret, PASSWORD: password}
    try:
        await replace(restic, secret=credentials).exists()
    except ResticError as error:
        if error.reason != "WrongPassword" or cluster.write_ban(repository):
            raise
        await restic.add_key(password)
    data = {**credentials, "url": restic.url}
    owner = new_controller_ref(repository)
    if secret is not None and secret_data(secret) == data and get_controller_of(secret) == owner:
        return
    metadata = {"name": name, "namespace": SECRET_NAMESPACE, "ownerReferences": [owner]}
    write = cluster.client.create if secret is None else cluster.client.update
    await write(SECRETS, {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data})


def _derive(password: str, cluster_id: str) -> str:
    """Derive the nodes' password from the user's.

    The result is the same each time, because restic tries only 20 keys. With scrypt, guessing the user's password from
    it is as slow as from restic's own keys.
    """
    return hashlib.scrypt(password.encode(), salt=cluster_id.encode(), n=SCRYPT_COST, r=8, p=4, maxmem=2**26).hex()
