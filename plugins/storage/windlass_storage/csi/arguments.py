"""Reads the arguments of a call that come from the API: Secrets and service account tokens."""

import base64
import json
from collections.abc import Mapping
from datetime import UTC, datetime

from windlass import VolumeDriverError
from windlass.clock import rfc3339
from windlass.plugin.interfaces.volume import VolumeAccess
from windlass_storage.csi.volume import PREFIX, CsiVolume

DEFAULT_TOKEN_SECONDS = 3600


async def read_secrets(volume: CsiVolume, field: str, access: VolumeAccess) -> Mapping[str, str]:
    """Return the data of the Secret in a field of the volume, if it is set. Raises VolumeDriverError and ApiError."""
    reference = volume.secret(field)
    if reference is None:
        return {}
    secret = await access.fetch("Secret", *reference)
    what = f"the Secret {'/'.join(reference)} in {field}"
    if secret is None:
        raise VolumeDriverError(f"{what} does not exist")
    try:
        return {key: base64.b64decode(value).decode() for key, value in (secret.get("data") or {}).items()}
    except UnicodeDecodeError:
        raise VolumeDriverError(f"{what} has a value that is not UTF-8, which CSI requires") from None


async def read_tokens(volume: CsiVolume, access: VolumeAccess) -> Mapping[str, str]:
    """Return the attribute with the tokens that the CSIDriver requests, if it does. Raises ApiError."""
    tokens = {}
    for wanted in volume.settings.get("tokenRequests") or ():
        audience = wanted.get("audience") or ""
        seconds = wanted.get("expirationSeconds") or DEFAULT_TOKEN_SECONDS
        token, _ = await access.token(volume.request.pod, audience, seconds)
        tokens[audience] = {"token": token, "expirationTimestamp": _expiry(token)}
    text = json.dumps(dict(sorted(tokens.items())), separators=(",", ":"))
    return {f"{PREFIX}serviceAccount.tokens": text} if tokens else {}


def _expiry(token: str) -> str:
    claims = json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))
    return rfc3339(datetime.fromtimestamp(claims["exp"], UTC))
