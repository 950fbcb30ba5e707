import asyncio
import copy

import pytest

from windlass.client.client import Client
from windlass.client.election import ElectionTiming, LeaderElector, offer_to
from windlass.errors import UnavailableError

LEASE = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/manager"


class Work:
    def __init__(self):
        self.fences = []
        self.running = False

    async def __call__(self, client):
        self.fences.append(client.fence.lease_transitions)
        self.running = True
        try:
            await asyncio.Event().wait()
        finally:
            self.running = False


@pytest.fixture
def candidate(api, clock):
    return lambda name: LeaderElector(Client(api), "kube-system", "manager", name, clock)


async def test_one_leads_the_other_waits_and_takes_over(api, candidate, clock, background):
    first, second = Work(), Work()
    leader = background(candidate("a").run(first))
    await clock.settle()
    background(candidate("b").run(second))
    await clock.advance(60)
    assert (first.running, second.running) == (True, False)
    leader.cancel()
    await clock.advance(5)
    assert (first.running, second.running) == (False, True)
    assert first.fences + second.fences == [0, 1]
    assert api.objects[LEASE]["spec"]["holderIdentity"] == "b"


async def test_the_lease_of_a_dead_candidate_is_acquired_at_once(api, candidate, clock, background):
    first, second = Work(), Work()
    background(candidate("a").run(first))
    await clock.settle()
    successor = candidate("b")
    successor.succeed("a")
    background(successor.run(second))
    await clock.settle()
    assert second.fences == [1]


async def test_an_offered_lease_goes_to_that_candidate_in_a_new_term(api, candidate, clock, background):
    works = {name: Work() for name in "abc"}
    for name, work in works.items():
        background(candidate(name).run(work))
        await clock.settle()
    lease = copy.deepcopy(api.objects[LEASE])
    lease["spec"]["holderIdentity"] = offer_to("c")
    await Client(api).raw("PUT", LEASE, body=lease)
    await clock.advance(3)
    assert {name: work.fences for name, work in works.items() if work.running} == {"c": [1]}


async def test_a_leader_that_cannot_renew_stops_before_its_lease_expires(api, candidate, clock, background):
    """Leader work stops before anybody else may begin."""
    work = Work()
    leader = background(candidate("a").run(work))
    await clock.advance(4)
    api.down = True
    await clock.advance(11)
    assert not work.running
    assert leader.done()


async def test_a_leader_that_was_late_starts_a_new_term_at_once(api, candidate, clock, background):
    work = Work()
    elector = candidate("a")
    background(elector.run(work))
    await clock.settle()
    api.down = True
    await clock.advance(11)
    api.down = False
    background(elector.run(work))
    await clock.settle()
    assert work.fences == [0, 1]


async def test_a_silent_leader_is_replaced_in_a_new_term_and_notices(api, candidate, clock, background):
    """A paused leader finds itself replaced; its term is over."""
    first, second = Work(), Work()
    background(candidate("a").run(first))
    await clock.settle()
    taken = api.objects[LEASE]
    api.put(
        LEASE.rpartition("/")[0], {**taken, "spec": {**taken["spec"], "holderIdentity": "b", "leaseTransitions": 1}}
    )
    await clock.advance(3)
    assert not first.running
    background(candidate("c").run(second))
    await clock.advance(10)
    assert not second.running
    await clock.advance(20)
    assert second.fences == [2]


async def test_the_wait_for_a_dead_leader_includes_an_outage_of_the_store(api, candidate, clock, background):
    """The leader's machine also had the store's leader."""
    work = Work()
    spec = {"holderIdentity": "dead", "leaseDurationSeconds": 15, "leaseTransitions": 0}
    api.put(LEASE.rpartition("/")[0], {"metadata": {"name": "manager", "namespace": "kube-system"}, "spec": spec})
    respond = api.request
    restored_at = clock.monotonic() + 14

    async def request(sent):
        if clock.monotonic() < restored_at and ("resourceVersion", "0") not in sent.params:
            raise UnavailableError("no quorum")
        return await respond(sent)

    api.request = request
    background(candidate("b").run(work))
    await clock.advance(14)
    assert not work.running
    await clock.advance(4)
    assert work.fences == [1]


async def test_a_label_on_the_lease_does_not_end_the_term(api, candidate, clock, background):
    work = Work()
    background(candidate("a").run(work))
    await clock.advance(3)
    lease = api.objects[LEASE]
    api.put(LEASE.rpartition("/")[0], {**lease, "metadata": {**lease["metadata"], "labels": {"x": "y"}}})
    await clock.advance(60)
    assert work.running
    assert work.fences == [0]


async def test_an_error_of_the_work_propagates_and_the_lease_is_released(api, candidate, clock):
    async def broken(client):
        raise RuntimeError("broken")

    with pytest.raises(RuntimeError):
        await candidate("a").run(broken)
    assert api.objects[LEASE]["spec"]["holderIdentity"] == ""


def test_timing_must_leave_time_to_stop():
    with pytest.raises(ValueError, match="renew_deadline"):
        ElectionTiming(lease_seconds=10, renew_deadline_seconds=10)


def writes(api):
    return sum(request.method == "PUT" for request in api.requests)


@pytest.fixture
async def lone(api, candidate, clock, background):
    """A leader that has extended its Lease: its task and its work."""
    work, elector = Work(), candidate("a")
    elector.extend_while(lambda: True)
    task = background(elector.run(work))
    await clock.advance(3)
    assert api.objects[LEASE]["spec"]["leaseDurationSeconds"] == 60
    api.requests.clear()
    return task, work


async def test_a_lone_leader_writes_twice_a_minute(api, clock, lone):
    _, work = lone
    await clock.advance(300)
    assert writes(api) == 10
    assert (work.running, work.fences) == (True, [0])


async def test_a_leader_that_is_no_longer_alone_renews_as_usual(api, candidate, clock, background):
    rivals, elector = [], candidate("a")
    elector.extend_while(lambda: not rivals)
    background(elector.run(Work()))
    await clock.advance(3)
    rivals.append("b")
    await clock.advance(2)
    assert api.objects[LEASE]["spec"]["leaseDurationSeconds"] == 15


async def test_a_second_candidate_ends_the_extension_for_the_term(api, candidate, clock, background, lone):
    (_, first), second = lone, Work()
    background(candidate("b").run(second))
    await clock.advance(120)
    assert (first.running, second.fences) == (True, [])
    assert api.objects[LEASE]["spec"]["leaseDurationSeconds"] == 15
    assert writes(api) == 1 + 60


@pytest.mark.parametrize("seconds_since_renewal", [0, 14, 28])
async def test_a_lone_leader_that_is_cut_off_is_replaced_in_the_usual_time(
    api, candidate, clock, background, seconds_since_renewal
):
    first, second, link = Work(), Work(), copy.copy(api)
    link.request = api.request
    elector = LeaderElector(Client(link), "kube-system", "manager", "a", clock)
    elector.extend_while(lambda: True)
    background(elector.run(first))
    await clock.advance(3 + seconds_since_renewal)
    del link.request
    link.down = True
    background(candidate("b").run(second))
    await clock.advance(10)
    assert not first.running
    await clock.advance(4.9)
    assert not second.running
    await clock.advance(2.6)
    assert second.fences == [1]


async def test_a_lone_leader_that_can_only_read_stops_before_the_extended_lease_expires(api, clock, lone):
    """A candidate of an earlier release relies on the duration alone."""
    _, work = lone
    api.refuse["PUT", LEASE] = (503, "ServiceUnavailable")
    await clock.advance(39)
    assert not work.running


async def test_shortening_restarts_the_wait_of_other_candidates(api, candidate, clock, background, lone):
    renewed = api.objects[LEASE]["spec"]["renewTime"]
    await clock.advance(20)
    background(candidate("b").run(Work()))
    await clock.settle()
    assert writes(api) == 1
    assert api.objects[LEASE]["spec"]["renewTime"] != renewed


async def test_a_lease_that_was_just_shortened_is_released(api, candidate, clock, background, lone):
    leader, _ = lone
    background(candidate("b").run(Work()))
    await clock.settle()
    leader.cancel()
    await clock.settle()
    assert api.objects[LEASE]["spec"]["holderIdentity"] == ""


async def test_the_extension_of_an_earlier_term_is_ignored(api, candidate, clock, background, lone):
    """A leader of an earlier release keeps the annotation."""
    lease = api.objects[LEASE]
    spec = {**lease["spec"], "holderIdentity": "old", "leaseTransitions": 1, "leaseDurationSeconds": 15}
    api.put(LEASE.rpartition("/")[0], {**lease, "spec": spec})
    background(candidate("b").run(Work()))
    await clock.advance(14)
    assert api.objects[LEASE]["spec"] == spec
    assert not lone[1].running
