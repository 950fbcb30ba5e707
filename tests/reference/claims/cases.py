"""Generates clusters with one pod each. A case is a list of objects, in the order in which to create them.

kube-scheduler visits slices in random order and stops at the first error. Cases with errors therefore have one pool on
each node, so that their results repeat.
"""

import hashlib
import json
from random import Random

from tests.reference.claims import expressions as known
from tests.reference.claims.expressions import GIBIBYTES, GPU, NIC, PCI
from tests.support import device_claims as build

NUMBERS = {"mixed": 130, "tight": 50, "constrained": 40, "admin": 30, "faulty": 40, "large": 10}
NAMES = [f"{family}-{number}" for family, count in NUMBERS.items() for number in range(count)]
OTHER_POD = {"resource": "pods", "name": "other", "uid": "00000000-0000-0000-0000-000000000001"}
ROOT = f"{PCI}/root"


def _config(value, **fields):
    return {"opaque": {"driver": GPU, "parameters": {"value": value}}, **fields}


def _in_zone(zone):
    return {"nodeSelectorTerms": [{"matchExpressions": [{"key": "zone", "operator": "In", "values": [zone]}]}]}


def on_node(name):
    return {"nodeSelectorTerms": [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": [name]}]}]}


class _Generator:
    def __init__(self, name):
        self.random = Random(name)
        self.nodes, self.slices, self.claims, self.others = [], [], [], []
        self.pod_fields = {}

    def chance(self, probability):
        return self.random.random() < probability

    def pick(self, *choices):
        return choices[int(self.random.random() * len(choices))]  # only `random()` is the same in every Python

    # -- clusters

    def add_nodes(self, count):
        self.nodes = [build.node(f"node{index}", zone=self.pick("x", "y")) for index in range(count)]
        return [node["metadata"]["name"] for node in self.nodes]

    def device(self, driver, index):
        device = build.device(f"dev-{index}", index=index)
        attributes = device["attributes"]
        if self.chance(0.9):
            attributes[ROOT] = self.pick(*[{"int": 0}] * 5, *[{"int": 1}] * 4, {"string": "0"})
        if driver == GPU:
            attributes[self.pick("model", f"{GPU}/model")] = {"string": self.pick("a", "b")}
            attributes["firmware"] = {"version": self.pick("1.2.0", "1.10.0", "1.9.0-rc.1")}
            device["capacity"] = {"memory": {"value": self.pick(*GIBIBYTES)}}
            if self.chance(0.7):
                attributes["link"] = {"bool": self.chance(0.6)}
        return device

    def add_pool(self, pool, size, *, driver=GPU, parts=1, missing=0, **where):
        devices = [self.device(driver, index) for index in range(size)]
        for part in range(parts):
            options = {"driver": driver, "pool": pool, "generation": 2, "slices": parts + missing, **where}
            self.slices.append(build.resource_slice(f"{pool}-{part}", devices[part::parts], **options))

    def add_outdated_slice(self, node):
        devices = [self.device(GPU, index) for index in range(2, 8)]
        self.slices.append(build.resource_slice(f"{node}-old", devices, pool=node, generation=1, nodeName=node))

    def allocation(self, resource_slice, device, **fields):
        spec = resource_slice["spec"]
        result = {"request": "r0", "driver": spec["driver"], "pool": spec["pool"]["name"], "device": device["name"]}
        selector = on_node(spec["nodeName"]) if "nodeName" in spec else spec.get("nodeSelector")
        return {"devices": {"results": [result | fields]}} | ({"nodeSelector": selector} if selector else {})

    def allocate_some(self, probability):
        for resource_slice in self.slices:
            for device in resource_slice["spec"]["devices"]:
                if resource_slice["spec"]["pool"]["generation"] == 2 and self.chance(probability):
                    admin = {"adminAccess": True} if self.chance(0.15) else {}
                    claim = build.claim(f"other-{len(self.others)}", build.demand(class_name="any", **admin))
                    allocation = self.allocation(resource_slice, device, **admin)
                    self.others.append(claim | {"status": {"allocation": allocation, "reservedFor": [OTHER_POD]}})

    # -- claims

    def demand(self, *, counts=(1, 1, 1, 2, 2, 3, "All"), **fields):
        class_name = self.pick("gpu", "gpu", "gpu", "gpu", "any", "nic")
        choices = [*known.FOR_ANY, *(known.FOR_GPUS if class_name == "gpu" else ())]
        expressions = [self.pick(*choices) for _ in range(self.pick(0, 0, 0, 1, 1, 2))]
        return build.demand(*expressions, count=self.pick(*counts), class_name=class_name, **fields)

    def request(self, **options):
        if self.chance(0.3):
            return [self.demand(**options) for _ in range(self.pick(2, 3))]
        return self.demand(**options)

    def references(self, demands):
        names = [f"r{index}" for index in range(len(demands))]
        names += [f"r{index}/a{self.pick(0, 1)}" for index, item in enumerate(demands) if isinstance(item, list)]
        chosen = [name for name in names if self.chance(0.5)]
        return {"requests": chosen} if chosen and self.chance(0.6) else {}

    def add_claim(self, demands, *attributes):
        fields = {}
        if attributes:
            fields["constraints"] = [{"matchAttribute": name, **self.references(demands)} for name in attributes]
        if self.chance(0.3):
            fields["config"] = [_config("claim", **self.references(demands))]
        self.claims.append(build.claim(f"claim-{len(self.claims)}", *demands, **fields))

    # -- families

    def mixed(self):
        """Every kind of pool and request."""
        names = self.add_nodes(self.pick(1, 2, 3))
        for name in names:
            if self.chance(0.9):
                self.add_pool(name, self.pick(2, 4, 6), parts=self.pick(1, 1, 2), nodeName=name)
                if self.chance(0.2):
                    self.add_outdated_slice(name)
            if self.chance(0.5):
                self.add_pool(f"{name}-nics", self.pick(1, 2, 3), driver=NIC, nodeName=name)
        if self.chance(0.3):
            self.add_pool("everywhere", self.pick(1, 2), driver=self.pick(GPU, NIC), allNodes=True)
        if self.chance(0.4):
            self.add_pool(
                "zonal", self.pick(1, 3), driver=self.pick(GPU, NIC), nodeSelector=_in_zone(self.pick("x", "y"))
            )
        self.allocate_some(self.pick(0, 0.2, 0.4))
        for _ in range(self.pick(1, 1, 2)):
            if self.chance(0.3):
                self.add_claim([self.request(counts=(1, 1, 2)) for _ in range(2)], self.pick(ROOT, f"{GPU}/model"))
            else:
                self.add_claim([self.request() for _ in range(self.pick(1, 1, 2))])
        if self.others and self.chance(0.35):  # a claim that is allocated, and perhaps shared with another pod
            self.claims.append(self.others.pop(0))
            if self.chance(0.4):
                del self.claims[-1]["status"]["reservedFor"]
        if self.chance(0.2):
            self.pod_fields["nodeSelector"] = {"zone": self.pick("x", "y")}

    def tight(self):
        """Broad requests come first, and must leave the devices that the narrow ones need."""
        size = self.pick(4, 5, 6)
        for name in self.add_nodes(self.pick(1, 2)):
            self.add_pool(name, size, nodeName=name)
        self.allocate_some(0.1)
        broad = build.demand(count=self.pick(1, 2, size - 2))
        first = [build.demand(count=size - 1), broad] if self.chance(0.4) else broad
        narrow = build.demand(self.pick(known.FIRST, known.FIRST_TWO, *known.FOR_GPUS))
        demands = [first, narrow, build.demand(self.pick(known.FIRST_TWO, *known.FOR_GPUS))]
        split = self.pick(1, 2, 3)
        for part in filter(None, (demands[:split], demands[split:])):
            self.add_claim(part)

    def constrained(self):
        """GPUs and network cards that must agree in one or two attributes."""
        for name in self.add_nodes(self.pick(1, 2)):
            self.add_pool(name, self.pick(4, 6, 8), parts=self.pick(1, 2), nodeName=name)
            self.add_pool(f"{name}-nics", self.pick(1, 2), driver=NIC, nodeName=name)
        self.allocate_some(0.15)
        gpus = [build.demand(count=self.pick(3, 4)), build.demand(count=2)]
        second = self.pick(build.demand(class_name="nic"), self.demand(counts=(1, 2)))
        attributes = self.pick([ROOT], [ROOT], [ROOT, f"{GPU}/firmware"], [f"{GPU}/link", f"{GPU}/model"])
        self.add_claim([self.pick(gpus, *gpus), second], *attributes)

    def admin(self):
        """Admin access, before and after ordinary requests of the same pod."""
        for name in self.add_nodes(self.pick(1, 2)):
            self.add_pool(name, self.pick(2, 3), nodeName=name)
        self.allocate_some(0.3)

        def demand():
            admin = {"adminAccess": True} if self.chance(0.6) else {}
            return build.demand(*self.pick((), (), [known.FIRST_TWO]), count=self.pick(1, 1, 2, "All"), **admin)

        for _ in range(self.pick(1, 2, 2, 3)):
            self.add_claim([demand() for _ in range(self.pick(1, 1, 2))])

    def faulty(self):
        """Missing classes, failing selectors, and pools that are incomplete or invalid."""
        names = self.add_nodes(self.pick(1, 2))
        fault = self.pick("class", "selector", "selector", "incomplete", "incomplete", "invalid", "constraint")
        self.add_pool(names[0], 3, missing=int(fault == "incomplete"), nodeName=names[0])
        if fault == "invalid":
            self.slices[0]["spec"]["pool"]["resourceSliceCount"] = 2
            self.slices.append(self.slices[0] | {"metadata": {"name": "twin"}})
        else:
            self.allocate_some(0.15)
        for name in names[1:]:
            self.add_pool(name, 2, nodeName=name)
        if self.chance(0.3):
            self.pod_fields["nodeSelector"] = {"zone": self.nodes[-1]["metadata"]["labels"]["zone"]}
        expressions = [self.pick(*known.FAILING, *list(known.FAILING)[:1] * 3)] if fault == "selector" else []
        demand = build.demand(*expressions, count="All" if fault == "constraint" else self.pick(1, 1, 2, "All"))
        if fault == "class":
            demand = self.pick([demand, build.demand(class_name="missing")], build.demand(class_name="missing"))
        self.add_claim([demand], *([f"{GPU}/model"] if fault == "constraint" else []))

    def large(self):
        """Around the limit of 32 devices in a claim."""
        (name,) = self.add_nodes(1)
        self.add_pool(name, self.pick(32, 40), nodeName=name)
        alternatives = [build.demand(count=self.pick(20, "All")), build.demand(count=2)]
        first = build.demand(count=self.pick(16, 20))
        self.add_claim(self.pick([first, alternatives], [alternatives], [build.demand(count=self.pick(32, 33, "All"))]))


def generate(name):
    generator = _Generator(name)
    getattr(generator, name.partition("-")[0])()
    classes = [
        build.device_class("gpu", known.IS_GPU, config=[_config("class")]),
        build.device_class("nic", known.IS_NIC),
        build.device_class("any"),
    ]
    pod = build.pod(name, *(claim["metadata"]["name"] for claim in generator.claims), **generator.pod_fields)
    return [*classes, *generator.nodes, *generator.slices, *generator.others, *generator.claims, pod]


def digest(objects):
    return hashlib.sha256(json.dumps(objects, sort_keys=True).encode()).hexdigest()[:12]
