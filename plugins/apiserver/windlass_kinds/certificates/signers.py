"""Approving or signing a certificate requires that verb on the signer's name."""

from collections.abc import Iterator

from windlass.apimachinery.types import Obj
from windlass.plugin.interfaces.authn import Attributes, UserInfo
from windlass.registry.backend import Backend
from windlass.registry.errors import forbidden
from windlass.registry.options import Target
from windlass_kinds.certificates.v1 import GROUP, conditions_of
from windlass_kinds.certificates.validation import DECISIONS


async def check_signer(backend: Backend, user: UserInfo, target: Target, new: Obj, old: Obj | None) -> None:
    """Raise 403 for an approval or a certificate from a user who is not authorized for the signer."""
    if backend.access is None or old is None:  # a new request is not decided yet
        return
    for verb in _required_verbs(new, old):
        signer = old["spec"]["signerName"]
        domain = signer.partition("/")[0]
        actions = [Attributes(user, verb, GROUP, "*", "signers", name=name) for name in (signer, f"{domain}/*")]
        if not any(backend.access.decide(action).allowed for action in actions):
            raise forbidden(
                target.kind, target.name, f'user not permitted to {verb} requests with signerName "{signer}"'
            )


def _required_verbs(new: Obj, old: Obj) -> Iterator[str]:
    after = conditions_of(new)
    before = conditions_of(old)
    changed = {name for name in (*after, *before) if after.get(name) != before.get(name)}
    if changed & {*DECISIONS}:
        yield "approve"
    if changed - {*DECISIONS} or _certificate_of(new) != _certificate_of(old):
        yield "sign"


def _certificate_of(request: Obj) -> object:
    return (request.get("status") or {}).get("certificate")
