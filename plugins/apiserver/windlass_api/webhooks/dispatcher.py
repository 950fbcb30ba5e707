"""Select the webhooks for a write, call them in order, and apply their responses."""

from collections.abc import Iterator
from functools import partial

import orjson

from windlass.admission.chain import SecondPass
from windlass.aio import every
from windlass.aio.fairness import is_large, offload, offload_if_costly
from windlass.apimachinery.meta import new_uid
from windlass.apimachinery.status import from_status
from windlass.apimachinery.types import ObjView
from windlass.apis.resources import MUTATINGWEBHOOKCONFIGURATIONS, VALIDATINGWEBHOOKCONFIGURATIONS
from windlass.errors import ApiError, InternalServerError
from windlass.logs import get_logger
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass.registry.conversion import with_conversions
from windlass_api.dynamic_admission.matching import is_exempt, matches_rule, selects, variables
from windlass_api.dynamic_admission.versions import converted_back, in_version_of
from windlass_api.webhooks.caller import call_webhook
from windlass_api.webhooks.review import Response, WebhookError, build_review, patched, read_response

MUTATING = MUTATINGWEBHOOKCONFIGURATIONS.qualified
VALIDATING = VALIDATINGWEBHOOKCONFIGURATIONS.qualified
log = get_logger(__name__)


class MutatingWebhooks:
    """The admission plugin that calls mutating webhooks. It does nothing while no configuration exists."""

    validates = ()
    admits_connect = True
    sees_own_writes = True
    reports_changes = True

    async def admit(self, request: AdmissionRequest) -> bool | SecondPass:
        """Call the mutating webhooks in order, and return whether one changed `request.obj`.

        Raises if one denies the write.
        """
        if not request.reader.list(MUTATING):
            return False
        reinvocable: list[tuple[ObjView, bytes]] = []
        changed = False
        for webhook in _matching_webhooks(MUTATING, request):
            shown = await _shown_to(webhook, request)
            if shown is not None:
                changed |= await _mutate(webhook, shown, request)
                if webhook.get("reinvocationPolicy") == "IfNeeded":
                    reinvocable.append((webhook, _encoded(request)))
        return SecondPass(changed, partial(_reinvoke, reinvocable, request)) if reinvocable else changed


async def _reinvoke(reinvocable: list[tuple[ObjView, bytes]], request: AdmissionRequest) -> bool:
    """Call the webhooks after whose first call the object has changed. Return whether one changed it again."""
    changed = False
    for webhook, after_call in reinvocable:
        shown = None if after_call == _encoded(request) else await _shown_to(webhook, request)
        if shown is not None:
            changed |= await _mutate(webhook, shown, request)
    return changed


class ValidatingWebhooks:
    """The admission plugin that calls validating webhooks. It does nothing while no configuration exists."""

    admits = ()
    validates_connect = True
    sees_own_writes = True

    async def validate(self, request: AdmissionRequest) -> None:
        """Call the validating webhooks concurrently. Raises if one denies the write."""
        if not request.reader.list(VALIDATING):
            return
        matching = [(webhook, await _shown_to(webhook, request)) for webhook in _matching_webhooks(VALIDATING, request)]
        calls = [_call(webhook, shown) for webhook, shown in matching if shown is not None]
        if calls:
            await every(*calls)


async def _shown_to(webhook: ObjView, request: AdmissionRequest) -> AdmissionRequest | None:
    """Return the write in the version that a webhook receives, or None if the webhook is skipped."""
    try:
        shown = await with_conversions(lambda: offload_if_costly(in_version_of, webhook["rules"], request))
    except ApiError as error:
        _fail(webhook, WebhookError(str(error)))
        return None
    return shown if await _matches_conditions(webhook, shown) else None


async def _mutate(webhook: ObjView, shown: AdmissionRequest, request: AdmissionRequest) -> bool:
    response = await _call(webhook, shown)
    if response is None or not response.patch or shown.obj is None:
        return False
    try:
        large = is_large(orjson.dumps([shown.obj, response.patch]))
        changed = await offload(patched, shown.obj, response.patch, when=large)
    except WebhookError as error:
        _fail(webhook, error)
        return False
    request.obj = await converted_back(changed, shown, request)
    return True


async def _call(webhook: ObjView, request: AdmissionRequest) -> Response | None:
    """Call one webhook. Return None for a failure that its policy ignores. Raises if it denies the write."""
    uid = new_uid()
    body = build_review(request, uid, webhook["admissionReviewVersions"])
    try:
        response = read_response(
            await call_webhook(webhook["clientConfig"], body, webhook["timeoutSeconds"], request.reader), uid
        )
    except WebhookError as error:
        _fail(webhook, error)
        return None
    request.warnings += response.warnings
    if not response.allowed:
        raise denial_error(webhook["name"], response.status)
    return response


def _encoded(request: AdmissionRequest) -> bytes:
    return orjson.dumps(request.obj)


def _matching_webhooks(resource: str, request: AdmissionRequest) -> Iterator[ObjView]:
    """Yield the webhooks whose rules and selectors match the write, ordered by their configuration's name."""
    if is_exempt(request):
        return
    for configuration in sorted(request.reader.list(resource), key=lambda found: str(found["metadata"]["name"])):
        for webhook in configuration.get("webhooks") or ():
            exact = webhook.get("matchPolicy") == "Exact"
            named = any(matches_rule(rule, request, exact=exact) for rule in webhook.get("rules") or ())
            if named and selects(webhook, request):
                yield webhook


async def _matches_conditions(webhook: ObjView, request: AdmissionRequest) -> bool:
    """Evaluate the match conditions. A false one skips the webhook, and an error is handled by the failure policy."""
    conditions = webhook.get("matchConditions")
    if not conditions:
        return True
    expressions = [condition["expression"] for condition in conditions]
    failure = await offload_if_costly(_first_failure, expressions, request)
    if isinstance(failure, str):
        _fail(webhook, WebhookError(f"match condition failed: {failure}"))
        return False
    return failure is None


def _first_failure(expressions: list[str], request: AdmissionRequest) -> str | bool | None:
    inputs = variables(request)  # first, because it imports CEL off the event loop
    from windlass_api.webhooks.conditions import first_failure  # noqa: PLC0415 - few webhooks have conditions

    return first_failure(expressions, inputs)


def _fail(webhook: ObjView, error: WebhookError) -> None:
    """Reject the write, or only log the failure if the failure policy is Ignore."""
    if webhook.get("failurePolicy") != "Ignore":
        text = f'Internal error occurred: failed calling webhook "{webhook["name"]}": failed to call webhook: {error}'
        raise InternalServerError(text)
    log.warning("webhook_failed", webhook=webhook["name"], error=str(error))


def denial_error(name: str, status: ObjView) -> ApiError:
    """Return the API error for a webhook's denial."""
    content = status.get("message") or status.get("reason")
    text = f'admission webhook "{name}" denied the request' + (f": {content}" if content else " without explanation")
    code = status.get("code")
    code = code if isinstance(code, int) and code >= 400 else 400
    return from_status({**status, "message": text, "code": code}, code)
