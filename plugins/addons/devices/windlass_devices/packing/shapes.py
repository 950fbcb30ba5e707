"""What pods need, what nodes have free, and how much of that a mix of pods could use. Devices are in thousandths."""

from collections.abc import Mapping
from typing import NamedTuple

import numpy as np

from windlass.plugin.interfaces.arrays import Counts, Mask, Scores
from windlass.plugin.interfaces.cluster_view import NodeColumns, PodRequirements

WHOLE = 1000

Term = tuple[tuple[str, tuple[str, ...]], ...]
"""The labels that a node must have, each with its accepted values."""


def device_resource(pod: PodRequirements) -> str:
    """Return the extended resource that a pod requests, or ''. Of several, return the shared or the first by name."""
    if pod.device_share is not None:
        return pod.device_share.resource
    names = [name for name, amount in pod.requests.items() if amount and "/" in name]
    return min(names) if names else ""


class Shape(NamedTuple):
    """What a pod needs: `thousandths` of each of `devices` devices, on a node that matches one of the `terms`."""

    resource: str
    devices: int
    thousandths: int
    cpu: int
    memory: int
    terms: tuple[Term, ...] = ((),)

    @classmethod
    def of(cls, pod: PodRequirements) -> Shape:
        """Return a pod's shape."""
        resource = device_resource(pod)
        if pod.device_share is not None:
            devices = 1
            thousandths = pod.device_share.thousandths
        else:
            devices = pod.requests.get(resource, 0)
            thousandths = WHOLE
        cpu = pod.requests.get("cpu", 0)
        memory = pod.requests.get("memory", 0)
        return cls(resource, devices, thousandths, cpu, memory, _terms(pod))


def _terms(pod: PodRequirements) -> tuple[Term, ...]:
    """Return the node selector and the `In` expressions of the required affinity, by which pods choose models."""
    selector = tuple((key, (value,)) for key, value in pod.node_selector.items())
    required = pod.node_affinity.get("requiredDuringSchedulingIgnoredDuringExecution") or {}
    terms = []
    for term in required.get("nodeSelectorTerms") or [{}]:
        expressions = [found for found in term.get("matchExpressions") or () if found["operator"] == "In"]
        terms.append(selector + tuple((found["key"], tuple(found.get("values") or ())) for found in expressions))
    return tuple(terms)


def _matches(nodes: NodeColumns, terms: tuple[Term, ...]) -> Mask:
    matches_any = np.zeros(nodes.size, dtype=np.bool_)
    for term in terms:
        matches_all = np.ones(nodes.size, dtype=np.bool_)
        for key, values in term:
            matches_all &= nodes.label_in(key, values)
        matches_any |= matches_all
    return matches_any


class Free(NamedTuple):
    """The free capacity of nodes, with one row per node. `devices` has a column per device, the fullest first."""

    cpu: Counts
    memory: Counts
    devices: Counts

    @classmethod
    def of(cls, nodes: NodeColumns, resource: str) -> Free:
        """Return what nodes have free."""
        cpu = nodes.allocatable("cpu") - nodes.requested("cpu")
        memory = nodes.allocatable("memory") - nodes.requested("memory")
        return cls(cpu, memory, np.sort(nodes.free_shares(resource), axis=1))

    def after(self, shape: Shape) -> Free:
        """Return what is left after a pod takes the fullest devices that fit."""
        fits = self.devices >= shape.thousandths
        is_taken = fits & (fits.cumsum(axis=1) <= shape.devices)
        return Free(self.cpu - shape.cpu, self.memory - shape.memory, self.devices - is_taken * shape.thousandths)


class Mix:
    """Weighted shapes that request one resource. Results have one row per node and one column per shape."""

    def __init__(self, resource: str, weights: Mapping[Shape, float]) -> None:
        self.resource = resource
        shapes = [shape for shape in weights if shape.resource == resource]
        self.weights: Scores = np.array([weights[shape] for shape in shapes], dtype=np.float64)
        self.requests: Scores = np.array([shape.devices * shape.thousandths for shape in shapes], dtype=np.float64)
        self._cpu = np.array([max(shape.cpu, 1) for shape in shapes], dtype=np.float64)
        self._memory = np.array([max(shape.memory, 1) for shape in shapes], dtype=np.float64)
        self._terms = list(dict.fromkeys(shape.terms for shape in shapes))
        self._term_columns = [self._terms.index(shape.terms) for shape in shapes]
        # A table with a row for each amount that a device can have free is faster than comparing.
        free = np.arange(WHOLE + 1, dtype=np.int32)[:, np.newaxis]
        self._usable_of_device = free * (free >= np.array([shape.thousandths for shape in shapes]))

    def accepts(self, nodes: NodeColumns) -> Mask:
        """Return whether each shape accepts each node's labels."""
        by_terms = np.empty((nodes.size, len(self._terms)), dtype=np.bool_)
        for column, terms in enumerate(self._terms):
            by_terms[:, column] = _matches(nodes, terms)
        return by_terms[:, self._term_columns]

    def usable_devices(self, free: Free) -> Counts:
        """Return the free thousandths of the devices that have enough for each shape, or 0 if they are too few."""
        usable = sum(self._usable_of_device[column] for column in free.devices.T)
        enough: Counts = usable * (usable >= self.requests)
        return enough

    def copies(self, free: Free) -> Scores:
        """Return for how many pods of each shape the free CPU and memory suffice, with fractions."""
        by_cpu = free.cpu[:, np.newaxis] / self._cpu
        by_memory = free.memory[:, np.newaxis] / self._memory
        copies: Scores = np.minimum(by_cpu, by_memory).clip(min=0)
        return copies
