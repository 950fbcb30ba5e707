"""The variable `authorizer` of policies and match conditions. Imported lazily, because CEL is slow to import."""

from collections.abc import Mapping

from windlass.aio.fairness import on_loop
from windlass.apimachinery.names import ACCOUNTS_GROUP
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass.plugin.interfaces.authn import ACCOUNT_PREFIX, Attributes, UserInfo
from windlass_kinds.cel import EvaluationError
from windlass_kinds.cel.library.authorizer import Authorizer, Decision

MAX_CHECKS = 28
"""For one request and policy or webhook: as many as Kubernetes' cost budget allows."""


def authorizer_of(request: AdmissionRequest) -> Authorizer:
    """Return an authorizer that checks the permissions of the request's user."""
    checks = 0

    def decide(account: tuple[str, str] | None, action: Mapping[str, str]) -> Decision:
        nonlocal checks
        checks += 1
        if checks > MAX_CHECKS:
            raise EvaluationError(f"more than {MAX_CHECKS} authorization checks")
        if request.authorize is None:  # the writer is one of the API server's own controllers
            return Decision(account is None, "")
        decision = on_loop(request.authorize, Attributes(_account(*account) if account else request.user, **action))
        return Decision(decision.allowed is True, decision.reason)

    fields = ("group", "version", "resource", "subresource", "namespace", "name")
    return Authorizer(decide, {field: getattr(request, field) for field in fields})


def _account(namespace: str, name: str) -> UserInfo:
    groups = (ACCOUNTS_GROUP, f"{ACCOUNTS_GROUP}:{namespace}")
    return UserInfo(f"{ACCOUNT_PREFIX}{namespace}:{name}", groups)
