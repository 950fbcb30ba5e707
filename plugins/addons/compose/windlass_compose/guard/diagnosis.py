"""The check for `windlass why`. Only the diagnosis add-on's hook imports this module."""

from collections.abc import Iterator

from windlass import Obj
from windlass.apis.resources import PODS
from windlass_compose.guard.reports import SECOND_WRITER, SHARED_DATA, consent, other_writer
from windlass_compose.rollouts.pods import is_running
from windlass_diagnosis import Check, Problem


def examine(pod: Obj, _cluster: object) -> Iterator[Problem]:
    """Yield the other writer that the node has found beside a running service."""
    condition = other_writer(pod)
    if not (condition and is_running(pod)):
        return
    cause = f"While it runs, {condition.get('message')}."
    if_intended = f"If that is intended, add {consent('NAME')} to the service."
    if condition.get("reason") == SECOND_WRITER:
        fix = f"Two writers can corrupt the data, so stop one now, as with `docker stop NAME`. {if_intended}"
        yield Problem(SECOND_WRITER, cause, fix)
    else:
        yield Problem(SHARED_DATA, cause, f"{if_intended} For a reader, add `:ro` to its mount.", severity="note")


CHECK = Check("compose-other-writers", PODS, examine)
