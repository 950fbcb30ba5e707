"""Register the webhook configurations, and call their webhooks."""

from collections.abc import Generator, Sequence
from functools import partial

from windlass import DriverRegistration, hookimpl
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_kinds.registration import hook, kinds_hook

# ruff: noqa: PLC0415 - only the API server pays for these imports
windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook("windlass_kinds.admissionregistration.v1.webhook")
Results = list[Sequence[DriverRegistration]]
register_restore_rules = hook(
    RestoreRules(
        "windlass-webhooks",
        keep="windlass_kinds.restoring.policies:warn_of_webhooks",
        silence="windlass_kinds.restoring.policies:silence_webhooks",
    )
)


def _webhooks(phase: str, _config: object) -> object:
    from windlass_api.webhooks.dispatcher import MutatingWebhooks, ValidatingWebhooks

    return MutatingWebhooks() if phase == "Mutating" else ValidatingWebhooks()


def _registration(phase: str, taken: set[str]) -> DriverRegistration:
    """Return a registration under Kubernetes' name, or under a longer one if a third party has that name."""
    name = f"{phase}AdmissionWebhook"
    while name in taken:
        name = f"BuiltIn{name}"
    requires = (f"kinds/{phase}WebhookConfiguration",)
    return DriverRegistration(name, partial(_webhooks, phase), f"calls {phase.lower()} webhooks", requires=requires)


@hookimpl(wrapper=True, tryfirst=True)
def register_admission_plugins() -> Generator[None, Results, Results]:
    """Call webhooks after all other admission plugins.

    This is the outermost wrapper, so that no other plugin turns webhooks off by filtering the list or by its names.
    """
    results = yield
    taken = {registration.name for result in results for registration in result}
    return [*results, [_registration("Mutating", taken), _registration("Validating", taken)]]
