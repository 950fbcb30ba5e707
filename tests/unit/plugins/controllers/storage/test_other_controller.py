"""The Lease of a snapshot controller that was removed expires, whatever its date."""

from types import SimpleNamespace
from unittest.mock import Mock

from windlass.testing.clock import FakeClock
from windlass_controllers.volumesnapshot.other_controller import FAILOVER_SECONDS, OtherController


def test_a_lease_from_the_future_expires():
    spec = {"holderIdentity": "other", "leaseDurationSeconds": 15, "renewTime": "2027-01-01T00:00:00.000000Z"}
    informer = Mock(by_index=lambda *_: [], list=lambda: [{"metadata": {"namespace": "kube-system"}, "spec": spec}])
    clock = FakeClock()
    other = OtherController(SimpleNamespace(clock=clock, informers=Mock(informer=lambda *_, **__: informer)))
    assert other.is_running()
    clock.move(15 + FAILOVER_SECONDS)
    assert not other.is_running()
