"""Guarantees in whole devices.

A share counts as its fraction, so a guarantee of two GPUs covers three shares of 0.6, which occupy three GPUs. Work
that occupies more devices than its guarantee is *scattered*. It gives way, but only to work that cannot become
scattered itself, so that two Queues do not evict each other for ever.
"""

import math
from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import replace

from windlass.objects import is_extended
from windlass_kinds.objects.devices import WHOLE_DEVICE
from windlass_queues.amounts import Amounts
from windlass_queues.gangs import Gang, Queue, Slot

SharedDevice = tuple[str, str, int | str]
"""The resource, the node, and the device's number. A pod without a number has a device of its own, under its UID."""


def with_zero_for_other_devices(queues: Mapping[str, Queue]) -> dict[str, Queue]:
    """Add to each guarantee none of the devices that only others have. Otherwise one of CPUs would cover any GPUs."""
    named = {name for queue in queues.values() for name, amount in queue.guaranteed.items() if amount}
    nothing = dict.fromkeys(sorted(filter(is_extended, named)), 0)
    return {
        name: replace(queue, guaranteed={**nothing, **queue.guaranteed}) if queue.guaranteed else queue
        for name, queue in queues.items()
    }


def remainders(slots: Iterable[Slot]) -> Amounts:
    """Return the thousandths that the shares of some slots leave of the devices that they occupy."""
    occupied: set[SharedDevice] = set()
    total = Amounts()
    for slot in slots:
        total.update(_occupy(slot, occupied))
    return total


def _occupy(slot: Slot, occupied: set[SharedDevice]) -> Amounts:
    """Add a slot's shared devices to `occupied`, and return by how much that changes their remainders."""
    change = Amounts()
    for pod, node_name in slot.placements:
        share = pod.requirements.device_share
        if share is None:
            continue
        change[share.resource] -= share.thousandths
        device = (share.resource, node_name, pod.uid if pod.device is None else pod.device)
        if device not in occupied:
            occupied.add(device)
            change[share.resource] += WHOLE_DEVICE
    return change


def fits_anywhere(gang: Gang, queue: Queue, occupied: Amounts) -> bool:
    """Return whether a waiting gang stays within the guarantee even if each of its shares takes another device."""
    most = Amounts(gang.amounts)
    for pod in gang.samples:
        share = pod.requirements.device_share
        if share is not None:
            most[share.resource] = gang.size * gang.needs[share.resource] * WHOLE_DEVICE
    return _is_within(queue, occupied + most, gang)


def _is_within(queue: Queue, occupied: Amounts, gang: Gang) -> bool:
    return all(
        occupied[name] <= math.ceil(amount / WHOLE_DEVICE) * WHOLE_DEVICE
        for name, amount in queue.guaranteed.items()
        if gang.amounts[name]
    )


def scattered(covered: Iterable[Slot], queues: Mapping[str, Queue]) -> list[Slot]:
    """Return the slots that occupy devices beyond the guarantee that covers their amounts. The earliest keep theirs."""
    amounts: defaultdict[str, Amounts] = defaultdict(Amounts)
    devices: defaultdict[str, set[SharedDevice]] = defaultdict(set)
    found = []
    for slot in sorted(covered, key=lambda slot: (slot.start, slot.gang.arrival)):
        name = slot.gang.queue
        occupied = set(devices[name])
        total = amounts[name] + slot.gang.amounts + _occupy(slot, occupied)
        if _is_within(queues[name], total, slot.gang):
            amounts[name] = total
            devices[name] = occupied
        else:
            found.append(slot)
    return found
