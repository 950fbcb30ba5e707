"""Uploads large copies ahead of the apply, whose single request could not hold them.

The manifests list these Secrets without data, so that they are pruned and deleted with the project.
"""

import json

from windlass import Obj
from windlass.apis.resources import SECRETS
from windlass.client import Client
from windlass.client.manifests import ApplySet, ReleaseOptions, apply_manifests, raise_for_failures
from windlass_compose.translation import Translation

NOT_UPLOADED = "the copied files are too large for manifests, so only `windlass apply -f FILE` uploads them"


async def upload(client: Client, translation: Translation, namespace: str, apply_set: ApplySet) -> None:
    """Create the Secrets in the project's ApplySet, and fill those that are empty. Raises WindlassError."""
    text = json.dumps(list(filter(_is_passive, translation.manifests)))
    release = ReleaseOptions(skips_history=True)
    raise_for_failures(await apply_manifests(client, text, namespace=namespace, apply_set=apply_set, release=release))
    for name, data in translation.uploads.items():
        if not (await client.get(SECRETS, name, namespace)).get("data"):
            await client.patch(SECRETS, name, {"data": data, "immutable": True}, namespace)


def _is_passive(manifest: Obj) -> bool:
    """Return whether an object can be applied early. The API server recognizes a project by its existing objects."""
    is_headless = manifest.get("spec", {}).get("clusterIP") == "None"
    return is_headless or manifest["kind"] in ("Namespace", "ConfigMap", "Secret")
