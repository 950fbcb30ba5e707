"""Lets a namespace archive in one of the cluster's backup repositories. It runs with the user's permissions."""

import base64
import hmac

from windlass import AlreadyExistsError, ConfigError, Obj, Resource
from windlass.apis.resources import SECRETS
from windlass.client import Client
from windlass.objects import labels_of
from windlass_postgres.archiving import DIRECTORY_URL, S3_KEYS, S3_URL
from windlass_postgres.names import GROUP, PLUGIN

REPOSITORIES = Resource("backup.windlass.dev", "v1", "backuprepositories", namespaced=False)
REPOSITORY_LABEL = f"{GROUP}/repository"


def namespace_secret(data: Obj, namespace: str) -> Obj:
    """Return the data of a namespace's Secret. Its password does not open the repository's other backups."""
    password = base64.b64decode(data["password"]).strip()
    derived = hmac.new(password, f"postgres/{namespace}".encode(), "sha256").hexdigest()
    copied = {key: data[key] for key in (*S3_KEYS, "ca.crt") if key in data}
    return copied | {"password": base64.b64encode(derived.encode()).decode()}


async def use_repository(client: Client, name: str, namespace: str) -> Obj:
    """Create or update the namespace's Secret, and return a database's `spec.backup`. Raises WindlassError."""
    spec = (await client.get(REPOSITORIES, name))["spec"]
    if not (S3_URL.fullmatch(spec["url"]) or DIRECTORY_URL.fullmatch(spec["url"])):
        raise ConfigError(f"repository {name}: a database can archive only in a directory, or in S3 over HTTPS")
    data = namespace_secret((await client.get(SECRETS, spec["secretName"], "kube-system"))["data"], namespace)
    secret_name = f"postgres-repository-{name}"
    metadata = {"name": secret_name, "labels": {REPOSITORY_LABEL: name}}
    try:
        await client.create(SECRETS, {"metadata": metadata, "data": data}, namespace)
    except AlreadyExistsError:
        existing = await client.get(SECRETS, secret_name, namespace)
        if REPOSITORY_LABEL not in labels_of(existing):
            raise ConfigError(f"Secret {secret_name} exists, and {PLUGIN} has not created it") from None
        del data["password"]  # the archives are encrypted with the first one
        await client.patch(SECRETS, secret_name, {"data": data}, namespace)
    return {"url": spec["url"], "secretName": secret_name}
