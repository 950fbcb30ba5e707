"""Check that a rendered chart installs, upgrades and rolls back to the same objects as with Helm 4.

Each chart gets two new test clusters with a hollow node, one after the other. In the first, Helm installs it, upgrades
it with the second values file on top of the first, and rolls it back. In the second, the output of `helm template` is
piped into `windlass apply --prune` twice, and `windlass rollback --secrets` follows. The values must fix whatever the
chart generates at random. Both rollbacks force conflicts, because an autoscaler may own a workload's replicas by then.
A chart's webhooks are called at their pods' addresses, so run this in a network namespace that has only loopback.

The audit log shows what each tool has written. After each step, these are compared:

- Every object that the tool has written so far, without the fields that the cluster assigns and the tool's own records.
  A hook that was deleted after its run is compared as it was stored, except for a Secret, which the log leaves out.
- The Jobs and Pods that ran as hooks.
- The order of those hooks' starts and completions relative to each other and to all writes, and that of other hooks
  relative to ordinary objects. Only the tool's requests count, not those of controllers.

Two differences are intended, and have their own columns. Windlass restarts pods whose settings have changed, by the
annotation `windlass.dev/settings-revision`. And its rollback runs no hook or Job, while Helm's does.
The number of restarts can vary, because a workload whose template changes needs one only during a rollout.

Prints a Markdown table, and then every other difference. Exits with 1 if there is one. Those that follow from these
rules of docs/reference/releases.md are counted as documented, and `--allow-documented` accepts them:

- New roles, bindings and policies, and the objects that a first hook's pod names, are written before the first hooks.
- Objects are pruned after the last hooks.
- A hook's `ttlSecondsAfterFinished` is raised to 60.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from collections import Counter
from contextlib import suppress
from copy import deepcopy
from dataclasses import dataclass, field
from itertools import combinations
from pathlib import Path
from typing import NamedTuple

from servers import WINDLASS, clean_up_on_sigterm

from windlass.errors import NotFoundError
from windlass.testing.cluster import ClusterOptions, InProcessCluster

APPLICATION = "app"
STEPS = ("install", "upgrade", "rollback")
COMMAND_SECONDS = 180
SETTLE_SECONDS = 1
HOOK = "helm.sh/hook"
SETTINGS_REVISION = "windlass.dev/settings-revision"
ABSENT = "(absent)"
TTL = "ttlSecondsAfterFinished"
MIN_TTL_SECONDS = 60
POD_INPUTS = ("configmaps", "persistentvolumeclaims", "secrets", "serviceaccounts")
HOOK_SUPPORT = ("clusterrolebindings", "clusterroles", "networkpolicies", "priorityclasses", "rolebindings", "roles")

AUDIT_POLICY = """
apiVersion: audit.k8s.io/v1
kind: Policy
rules:
  - {level: RequestResponse, users: [admin], verbs: [create, update, patch, delete]}
  - level: RequestResponse
    verbs: [update, patch]
    resources: [{group: batch, resources: [jobs/status]}, {group: "", resources: [pods/status]}]
"""
RECORD_NAMES = ("sh.helm.release.v1.", "windlass-applyset-")
RECORD_KEYS = ("meta.helm.sh/", "applyset.kubernetes.io/", "windlass.dev/applyset-")
HELM_LABEL = ("app.kubernetes.io/managed-by", "Helm")
ASSIGNED_METADATA = ("uid", "resourceVersion", "generation", "creationTimestamp", "managedFields")
ASSIGNED_KEYS = (
    "deployment.kubernetes.io/revision",
    "deprecated.daemonset.template.generation",
    "pv.kubernetes.io/",
    "volume.kubernetes.io/",
    "volume.beta.kubernetes.io/storage-provisioner",
)


class Chart(NamedTuple):
    folder: Path
    values: Path
    changed_values: Path

    def arguments(self, step):
        files = [self.values] if step == "install" else [self.values, self.changed_values]
        return [APPLICATION, self.folder, *(f"--values={file}" for file in files)]


class Key(NamedTuple):
    """Names an object. `api` is the path of its group and version."""

    api: str
    resource: str
    namespace: str
    name: str

    @classmethod
    def of(cls, reference):
        group = reference.get("apiGroup")
        api = f"/apis/{group}/{reference['apiVersion']}" if group else "/api/v1"
        namespace = "" if reference["resource"] == "namespaces" else reference.get("namespace", "")
        return cls(api, reference["resource"], namespace, reference.get("name", ""))

    @property
    def path(self):
        scope = f"/namespaces/{self.namespace}" if self.namespace else ""
        return f"{self.api}{scope}/{self.resource}/{self.name}"

    def __str__(self):
        return f"{self.resource}/{self.name}"


class Event(NamedTuple):
    """An object was `written`, `deleted` or, as a hook, `completed` for the `number`th time in a step."""

    action: str
    key: Key
    number: int

    def __str__(self):
        return f"{self.key} {self.action}"


@dataclass
class Outcome:
    """What one step of one tool has done. `hooks` has those of all steps so far, and `new` the keys of this one."""

    objects: dict
    deleted_hooks: dict
    hooks: dict
    new: set
    events: list

    def is_run(self, event):
        """Return whether an event is the start or the completion of a hook."""
        return event.key in self.hooks and event.key.resource in ("jobs", "pods")

    def is_hook_for(self, key, phase):
        return key in self.hooks and f"{phase}-" in self.hooks[key]["metadata"]["annotations"][HOOK]

    def is_needed_first(self, key):
        """Return whether the hooks that come first may need an ordinary object."""
        if key.resource in HOOK_SUPPORT:
            return key in self.new
        specs = [self.hooks[run.key]["spec"] for run in self.runs if self.is_hook_for(run.key, "pre")]
        return key.resource in POD_INPUTS and json.dumps(key.name) in json.dumps(specs)

    @property
    def runs(self):
        return [event for event in self.events if self.is_run(event)]


@dataclass
class Differences:
    restarted: set = field(default_factory=set)
    not_run: set = field(default_factory=set)
    documented: set = field(default_factory=set)
    others: list = field(default_factory=list)


# -- Running the tools


class Side:
    """One tool's cluster."""

    def __init__(self, cluster, audit_log, helm):
        self._cluster = cluster
        self._audit_log = audit_log
        self._helm = helm
        self._unread = 0
        self._written = {}

    def with_helm(self, chart, step):
        arguments = [APPLICATION, "1", "--force-conflicts"] if step == "rollback" else chart.arguments(step)
        self._run(self._helm, step, *arguments)

    def with_windlass(self, chart, step):
        if step == "rollback":
            self._run(*WINDLASS, "rollback", APPLICATION, "1", "--yes", "--secrets", "--force-conflicts")
            return
        options = ["--dry-run=server", "--take-ownership", "--include-crds"]
        if step == "upgrade":
            options.append("--is-upgrade")
        rendered = self._run(self._helm, "template", *chart.arguments(step), *options)
        self._run(*WINDLASS, "apply", "-f", "-", "--applyset", APPLICATION, "--prune", text=rendered)

    def _run(self, *command, text=""):
        cache = self._audit_log.with_name("cache")
        environment = os.environ | {"KUBECONFIG": str(self._cluster.kubeconfig), "KUBECACHEDIR": str(cache)}
        done = subprocess.run(
            command, input=text, env=environment, capture_output=True, text=True, timeout=COMMAND_SECONDS, check=False
        )
        if done.returncode:
            raise RuntimeError(f"{' '.join(map(str, command))} failed:\n{done.stdout[-2000:]}{done.stderr[-2000:]}")
        return done.stdout

    def outcome(self):
        """Return what has happened since the last call."""
        earlier = set(self._written)
        events = self._read_events()
        objects = self._settled_objects()
        known = self._written | objects
        hooks = {key: obj for key, obj in known.items() if HOOK in obj.get("metadata", {}).get("annotations", {})}
        # Helm deletes each hook before it creates it, and neither tool waits for an ordinary Job.
        events = [event for event in events if event.action != ("deleted" if event.key in hooks else "completed")]
        deleted = {event.key for event in events if event.key in hooks and event.key not in objects}
        return Outcome(objects, {key: hooks[key] for key in deleted}, hooks, known.keys() - earlier, events)

    def _read_events(self):
        events = []
        counts = Counter()
        completed = set()
        for entry in self._read_writes():
            key = Key.of(entry["objectRef"])
            obj = entry.get("responseObject", {})
            if entry["user"]["username"] != "admin":
                if key not in self._written or not is_complete(obj) or obj["metadata"]["uid"] in completed:
                    continue
                completed.add(obj["metadata"]["uid"])
                action = "completed"
            elif entry["verb"] == "delete":
                action = "deleted"
            else:
                action = "written"
                self._written[key] = comparable(obj) if obj else {}
            counts[action, key] += 1
            events.append(Event(action, key, counts[action, key]))
        return events

    def _read_writes(self):
        lines = self._audit_log.read_bytes().split(b"\n")[:-1]
        entries = map(json.loads, lines[self._unread :])
        self._unread = len(lines)
        return filter(is_write, entries)

    def _settled_objects(self):
        """Wait until the controllers, such as an autoscaler, have stopped changing the objects."""
        deadline = time.monotonic() + COMMAND_SECONDS
        objects = self._cluster.run(self._read_objects)
        for key in objects:
            if key.resource == "horizontalpodautoscalers":
                self._cluster.wait_for(key.resource, key.name, is_reconciled, namespace=key.namespace)
        while time.monotonic() < deadline:
            time.sleep(SETTLE_SECONDS)
            previous = objects
            objects = self._cluster.run(self._read_objects)
            if objects == previous:
                return objects
        raise RuntimeError("the objects keep changing")

    async def _read_objects(self, client):
        objects = {}
        for key in self._written:
            with suppress(NotFoundError):
                response = await client.raw("GET", key.path)
                objects[key] = comparable(json.loads(response.body))
        return objects


def is_write(entry):
    """Return whether an audit event has changed an object other than a tool's record."""
    reference = entry.get("objectRef", {})
    name = reference.get("name", "")
    is_record = reference.get("apiGroup") == "windlass.dev" or name.startswith(RECORD_NAMES)
    is_stored = entry["responseStatus"]["code"] < 300 and "dryRun" not in entry["requestURI"]
    is_dry_deletion = entry["verb"] == "delete" and bool(entry.get("requestObject", {}).get("dryRun"))
    return bool(name) and is_stored and not is_dry_deletion and not is_record


def is_reconciled(autoscaler):
    return bool(autoscaler.get("status", {}).get("conditions"))


def is_complete(obj):
    status = obj.get("status", {})
    conditions = {condition["type"] for condition in status.get("conditions", ()) if condition["status"] == "True"}
    return "Complete" in conditions or status.get("phase") == "Succeeded"


def carry_out(chart, tool, helm):
    """Return the outcome of each step in a new cluster."""
    with tempfile.TemporaryDirectory(prefix="windlass-bench-") as name:
        directory = Path(name)
        policy = directory / "policy.yaml"
        policy.write_text(AUDIT_POLICY)
        audit_log = directory / "audit.log"
        config = {"windlass-audit": {"path": str(audit_log), "policy": str(policy), "max_megabytes": 1000}}
        with InProcessCluster(directory, ClusterOptions(complete_jobs=True, config=config)) as cluster:
            side = Side(cluster, audit_log, helm)
            outcomes = {}
            for step in STEPS:
                tool(side, chart, step)
                outcomes[step] = side.outcome()
            return outcomes


# -- What is ignored


def comparable(stored):
    """Return an object without the fields that the cluster assigns and the tools' records."""
    obj = json.loads(json.dumps(stored).replace(stored["metadata"]["uid"], "UID"))  # also in a Job's selector
    obj.pop("status", None)
    metadata = obj["metadata"]
    declared = json.dumps(metadata.get("managedFields"))
    for name in ASSIGNED_METADATA:
        metadata.pop(name, None)
    for section in ("labels", "annotations"):
        metadata[section] = {
            key: value
            for key, value in metadata.get(section, {}).items()
            if not key.startswith(RECORD_KEYS + ASSIGNED_KEYS) and (key, value) != HELM_LABEL
        }
    if obj["kind"] == "Service":
        for part in (obj["spec"], *obj["spec"].get("ports", ())):
            for name in ("clusterIP", "nodePort", "healthCheckNodePort"):
                if f'"f:{name}"' not in declared:
                    part.pop(name, None)
        obj["spec"].pop("clusterIPs", None)
    if obj["kind"] == "PersistentVolumeClaim" and obj["spec"].get("volumeName") == "pvc-UID":
        del obj["spec"]["volumeName"]
    return obj


def without_restart(obj):
    """Return a workload without the annotation that restarts its pods."""
    obj = deepcopy(obj)
    with suppress(KeyError, TypeError):
        metadata = obj["spec"]["template"]["metadata"]
        del metadata["annotations"][SETTINGS_REVISION]
        if not metadata["annotations"]:
            del metadata["annotations"]
    return obj


# -- Comparing


def compare(helm, windlass, step):
    differences = Differences()
    if step == "rollback":
        by_helm = {event.key for event in helm.events if event.key in helm.hooks or event.key.resource == "jobs"}
        differences.not_run = by_helm - {event.key for event in windlass.events}
    compare_objects(helm.objects, windlass.objects, differences)
    compare_objects(helm.deleted_hooks, windlass.deleted_hooks, differences)
    expected_runs = [event for event in helm.runs if event.key not in differences.not_run]
    if expected_runs != windlass.runs:
        differences.others.append(f"Helm's hooks: {listed(expected_runs)}; Windlass's: {listed(windlass.runs)}")
    compare_order(helm, windlass, differences)
    return differences


def compare_objects(helm, windlass, differences):
    for key in sorted((helm.keys() | windlass.keys()) - differences.not_run):
        obj = windlass.get(key, ABSENT)
        plain = without_restart(obj)
        if plain != obj:
            differences.restarted.add(key)
        expected = helm.get(key, ABSENT)
        if has_raised_ttl(expected, plain):
            differences.documented.add(f"{key} has a longer {TTL}")
            plain["spec"][TTL] = expected["spec"][TTL]
        differences.others += different_fields(expected, plain, str(key))


def has_raised_ttl(helm, windlass):
    with suppress(KeyError, TypeError):
        is_hook = HOOK in helm["metadata"]["annotations"]
        return is_hook and helm["spec"][TTL] < windlass["spec"][TTL] == MIN_TTL_SECONDS
    return False


def different_fields(helm, windlass, path):
    if isinstance(helm, dict) and isinstance(windlass, dict):
        for name in sorted(helm.keys() | windlass.keys()):
            yield from different_fields(helm.get(name, ABSENT), windlass.get(name, ABSENT), f"{path}.{name}")
    elif isinstance(helm, list) and isinstance(windlass, list) and len(helm) == len(windlass):
        for index, items in enumerate(zip(helm, windlass, strict=True)):
            yield from different_fields(*items, f"{path}[{index}]")
    elif helm != windlass:
        yield f"{path} is {helm!s:.100} with Helm, and {windlass!s:.100} with Windlass"


def compare_order(helm, windlass, differences):
    """Find the events that have changed places with a hook's. Windlass does not write an unchanged object."""
    positions = {event: index for index, event in enumerate(windlass.events)}
    shared = [event for event in helm.events if event in positions]
    for first, second in combinations(shared, 2):
        has_one_hook = (first.key in helm.hooks) != (second.key in helm.hooks)
        is_ordered = has_one_hook or helm.is_run(first) or helm.is_run(second)
        if not is_ordered or positions[first] < positions[second]:
            continue
        is_first_hook = helm.is_hook_for(first.key, "pre") and first.number == 1
        if has_one_hook and is_first_hook and second.action == "written" and helm.is_needed_first(second.key):
            differences.documented.add(f"{second.key} is written before the first hooks")
        elif first.action == "deleted" and helm.is_hook_for(second.key, "post"):
            differences.documented.add(f"{first.key} is deleted after the last hooks")
        else:
            differences.others.append(f"Helm has {first} before {second}, and Windlass the reverse")


def listed(events):
    return ", ".join(map(str, events)) or "none"


def row(chart, step, helm, differences):
    starts = [event for event in helm.runs if event.action == "written"]
    objects = helm.objects | helm.deleted_hooks
    counted = (objects, starts, differences.restarted, differences.not_run, differences.documented, differences.others)
    counts = " | ".join(str(len(items)) for items in counted)
    return f"| {chart.folder.name} | {step} | {counts} |"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--helm", default="helm", help="the program of Helm 4")
    parser.add_argument("--allow-documented", action="store_true", help="do not fail for documented differences")
    parser.add_argument(
        "--chart",
        action="append",
        nargs=3,
        type=Path,
        required=True,
        metavar=("FOLDER", "VALUES", "CHANGED_VALUES"),
        help="a chart with its dependencies, its values, and those that the upgrade changes; repeatable",
    )
    options = parser.parse_args()
    clean_up_on_sigterm()
    print(
        "| Chart | Step | Objects | Helm's hook runs | Intended: restarted | Intended: not run | Documented | Other |"
    )
    print("|---|---|--:|--:|--:|--:|--:|--:|")
    documented = []
    failures = []
    for paths in options.chart:
        chart = Chart(*(path.resolve() for path in paths))
        try:
            helm = carry_out(chart, Side.with_helm, options.helm)
            ours = carry_out(chart, Side.with_windlass, options.helm)
        except (RuntimeError, subprocess.TimeoutExpired) as error:
            print(f"| {chart.folder.name} | failed | | | | | | |", flush=True)
            failures.append(f"{chart.folder.name}: {error}")
            continue
        for step in STEPS:
            differences = compare(helm[step], ours[step], step)
            print(row(chart, step, helm[step], differences), flush=True)
            place = f"{chart.folder.name}, {step}"
            documented += (f"{place}: documented: {difference}" for difference in sorted(differences.documented))
            failures += (f"{place}: {difference}" for difference in differences.others)
    print("", *documented, *failures, sep="\n")
    return 1 if failures or (documented and not options.allow_documented) else 0


if __name__ == "__main__":
    sys.exit(main())
