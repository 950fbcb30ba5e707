"""Over any history of pods, agents, attachers and a controller that is behind, nothing is detached under a pod."""

import copy

from hypothesis import given, settings
from hypothesis import strategies as st

from tests.support.sizes import examples
from windlass_controllers.attachdetach.plan import plan_attachments
from windlass_kinds.rules.volume_attaching import unique_name

NODES = ("n1", "n2")
NOBODY = {"metadata": {"name": "v"}, "spec": {"csi": {"driver": "d.example.com", "volumeHandle": "h"}}}


class World:
    """One volume, two nodes: what the API holds, and what is really attached and staged."""

    def __init__(self, mode):
        self.volume = {**NOBODY, "spec": {**NOBODY["spec"], "accessModes": [mode]}}
        self.name = unique_name(self.volume)
        self.api = {
            "nodes": {n: {"metadata": {"name": n, "resourceVersion": 0}, "status": {}} for n in NODES},
            "attachments": {}, "pods": [],
        }  # fmt: skip
        self.wired, self.staged, self.made = set(), set(), 0
        self.past = [copy.deepcopy(self.api)]

    def write_node(self, name, **status):
        node = self.api["nodes"][name]
        version = node["metadata"]["resourceVersion"] + 1
        metadata = {**node["metadata"], "resourceVersion": version}
        self.api["nodes"][name] = {"metadata": metadata, "status": {**node["status"], **status}}

    def pod(self, node):
        self.made += 1
        metadata = {"name": f"p{self.made:03}", "uid": str(self.made)}
        self.api["pods"].append({"metadata": metadata, "spec": {"nodeName": node}})

    def force_delete(self, node):
        self.api["pods"] = [pod for pod in self.api["pods"] if pod["spec"]["nodeName"] != node]

    def agent(self, node):
        """Stage for pods that are there, once the volume is listed; clean up, and only then say so."""
        if any(pod["spec"]["nodeName"] == node for pod in self.api["pods"]):
            self.write_node(node, volumesInUse=[self.name])
            if self.api["nodes"][node]["status"].get("volumesAttached"):
                self.staged.add(node)
        elif node in self.staged:
            self.staged.discard(node)
        else:
            self.write_node(node, volumesInUse=[])

    def attacher(self, node):
        for name, one in list(self.api["attachments"].items()):
            if one["spec"]["nodeName"] == node and one["metadata"].get("deletionTimestamp"):
                self.wired.discard(node)
                del self.api["attachments"][name]
            elif one["spec"]["nodeName"] == node:
                self.wired.add(node)
                self.api["attachments"][name] = {**one, "status": {"attached": True}}

    def controller(self, _node, behind=0):
        """Decide on what there was some steps ago, but never before the last own write; write where nothing has changed."""
        seen = self.past[max(0, len(self.past) - 1 - behind)]
        plan = plan_attachments(self.volume, seen["pods"], list(seen["attachments"].values()), seen["nodes"].get)
        wrote = False
        for node, attached in plan.report:
            name = node["metadata"]["name"]
            if self.api["nodes"][name]["metadata"]["resourceVersion"] != node["metadata"]["resourceVersion"]:
                return  # a conflict: it comes again
            self.write_node(name, volumesAttached=attached)
            wrote = True
        for attachment in plan.delete:
            found = self.api["attachments"].get(attachment["metadata"]["name"])
            if found:
                metadata = {**found["metadata"], "deletionTimestamp": "now"}
                self.api["attachments"][metadata["name"]] = {**found, "metadata": metadata}
                wrote = True
        for wanted in plan.create:
            self.api["attachments"].setdefault(wanted["metadata"]["name"], wanted)
            wrote = True
        if wrote:
            self.past = []

    def step(self, act, node, *more):
        getattr(self, act)(node, *more)
        self.past.append(copy.deepcopy(self.api))
        assert self.staged <= self.wired
        assert len(self.wired) <= (1 if self.volume["spec"]["accessModes"] == ["ReadWriteOnce"] else 2)


PARTS = [("controller", "n1"), *((act, node) for act in ("attacher", "agent") for node in NODES)]
rounds = st.tuples(
    st.tuples(st.sampled_from(("pod", "force_delete")), st.sampled_from(NODES)),
    st.integers(0, 4),
    st.permutations(PARTS),
    st.integers(0, len(PARTS)),
    st.integers(0, 5),
)
"""What somebody does to pods; then, so often, some of those concerned act, in any order, the controller being behind."""


@settings(max_examples=examples(100), deadline=None)
@given(st.sampled_from(("ReadWriteOnce", "ReadWriteMany")), st.lists(rounds, max_size=8))
def test_a_volume_is_never_detached_under_a_pod_and_moves_to_the_next_node(mode, history):
    world = World(mode)
    for deed, times, parts, few, behind in history:
        world.step(*deed)
        for act in parts[:few] * times:
            world.step(*act, *([behind] if act[0] == "controller" else ()))
    world.step("force_delete", "n1")
    world.step("pod", "n2")
    for _ in range(12):
        for act in ("controller", "attacher", "agent"):
            for node in NODES:
                world.step(act, node)
    assert world.staged == world.wired == {"n2"}
