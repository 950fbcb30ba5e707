"""What admission keeps away from a claim that is being moved, and how the controller takes a rejected write."""

from types import SimpleNamespace
from unittest.mock import AsyncMock, MagicMock

import pytest

from tests.support.move_states import NOW, Namespace, named
from windlass import ForbiddenError, NotFoundError, UnavailableError
from windlass.errors import ErrorDetails, TooManyRequestsError
from windlass.plugin.node_workers import holder_pod_spec
from windlass_backups.moves import controller
from windlass_backups.moves.admission import MoveAdmission
from windlass_backups.moves.model import FINALIZER, GATE


def admitted(state, resource, obj, operation="CREATE"):
    reader = MagicMock(**{"list.return_value": [state.move]})
    request = SimpleNamespace(
        operation=operation, group="", resource=resource, subresource="", namespace="shop", name="new", obj=obj, reader=reader
    )  # fmt: skip
    MoveAdmission().admit(request)
    MoveAdmission().validate(request)
    return reader


@pytest.mark.parametrize(
    ("phase", "claim", "pod", "gates"),
    [
        ("Copying", "data", {}, [{"name": GATE}]),
        ("Copying", "data", {"is_gated": True}, [{"name": GATE}]),
        ("Copying", "data", {"containers": holder_pod_spec("data")["containers"]}, None),
        ("Copying", "other", {}, None),
        ("Preparing", "data", {}, None),
    ],
)
def test_the_applications_new_pods_are_gated_once(phase, claim, pod, gates):
    state = Namespace(phase)
    admitted(state, "pods", created := state.add_pod("db", claim, **pod))
    assert created["spec"].get("schedulingGates") == gates


def test_a_pod_that_bypasses_the_scheduler_is_rejected():
    state = Namespace("Copying")
    with pytest.raises(ForbiddenError, match="claim data is being moved"):
        admitted(state, "pods", state.add_pod("db", "data", nodeName="source"))


def test_a_pod_without_claims_costs_no_lookup():
    state = Namespace("Copying")
    admitted(state, "pods", state.add_pod("web")).list.assert_not_called()


def test_only_the_claim_with_the_new_volume_may_take_the_name():
    state = Namespace("Switching")
    admitted(state, "persistentvolumeclaims", {"metadata": named("data"), "spec": {"volumeName": "new"}})
    admitted(state, "persistentvolumeclaims", state.claims["data"], "UPDATE")
    with pytest.raises(ForbiddenError, match="claim data is being moved"):
        admitted(state, "persistentvolumeclaims", {"metadata": named("data"), "spec": {}})


def test_a_deletion_has_no_object_to_admit():
    admitted(Namespace("Copying"), "pods", None).list.assert_not_called()


async def reconcile(state, error=None):
    """Return the delay and the statuses that are written, if every eviction and deletion raises an error."""
    client = AsyncMock()
    found = {"volumemoves": [state.move], "pods": state.pods, "persistentvolumeclaims": list(state.claims.values())}
    client.list.side_effect = lambda resource, *_, **__: {"items": found[resource.plural]}
    client.get.side_effect = lambda _resource, name, *_: state.volumes[name]
    client.evict.side_effect = client.delete.side_effect = error
    cached = {"nodes": list(state.nodes.values())}
    informers = MagicMock()
    informers.informer.side_effect = lambda resource: MagicMock(
        **{"list.return_value": cached.get(resource.plural, [])}
    )
    context = SimpleNamespace(client=client, informers=informers, clock=MagicMock(now=lambda: NOW))
    delay = await controller.MoveController(context).reconcile("shop")
    return delay, [call.args[1]["status"] for call in client.update.call_args_list]


@pytest.mark.parametrize(
    ("error", "expected"),
    [
        (TooManyRequestsError("the budget allows no disruption"), [("Stopping", "Rejected")]),
        (ForbiddenError("a policy forbids it"), [("Failed", "Rejected")]),
        (NotFoundError("the pod has just left"), []),
    ],
)
async def test_a_move_waits_for_a_disruption_budget_and_fails_after_a_denial(error, expected):
    state = Namespace("Stopping")
    state.add_pod("db", "data")
    _, statuses = await reconcile(state, error)
    assert [(status["phase"], status["reason"]) for status in statuses] == expected


@pytest.mark.parametrize(
    ("phase", "error"), [("Stopping", UnavailableError("no store")), ("Succeeded", ForbiddenError("a policy"))]
)
async def test_neither_an_outage_nor_a_failed_cleanup_changes_the_result(phase, error):
    state = Namespace(phase)
    state.add_pod("db", "data")
    with pytest.raises(type(error)):
        await reconcile(state, error)


@pytest.mark.parametrize(
    ("error", "message"), [(TooManyRequestsError, "denied: needs 2 pods"), (ForbiddenError, "denied:")]
)
async def test_only_a_disruption_budget_adds_its_causes_to_the_message(error, message):
    state = Namespace("Stopping")
    state.add_pod("db", "data")
    _, (status,) = await reconcile(
        state, error("denied:", details=ErrorDetails(causes=[MagicMock(message="needs 2 pods")]))
    )
    assert status["message"] == message


async def test_an_object_is_created_with_one_request_before_the_new_volume_is_known():
    state = Namespace("Preparing")
    del state.entry["newVolume"], state.move["status"]["node"]
    assert await reconcile(state) == (controller.RETRY_SECONDS, [])


async def test_a_namespace_with_only_finished_moves_is_not_polled():
    state = Namespace("Succeeded")
    state.move["metadata"]["finalizers"].remove(FINALIZER)
    assert await reconcile(state) == (None, [])
