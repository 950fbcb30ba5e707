"""Take the steps of some seeds with the real commands, and check the cluster after each."""

import base64
import json
import subprocess
import sys
import time
import traceback
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from dataclasses import replace
from http.client import HTTPException

from tests.support.cluster import COMMAND_TIMEOUT
from tests.support.simulator.releases import checks
from tests.support.simulator.releases.cluster import shared_cluster
from tests.support.simulator.releases.sequence import STEPS, generate
from tests.support.simulator.releases.visitor import Visitor, fetch
from tests.support.waiting import wait_until

KILL_WITHIN_SECONDS = 3
POLL_SECONDS = 0.4


def simulate_releases(root, seeds, steps=STEPS):
    """Install each seed's shop, and take its first steps. Fail with the transcripts of those that break an invariant."""
    with shared_cluster(root) as shared, ThreadPoolExecutor(len(seeds)) as pool:
        reports = list(pool.map(lambda seed: Shop(shared, root, seed).run(steps), seeds))
    failures = [report for report in reports if report]
    assert not failures, "\n\n".join([f"{len(failures)} of {len(seeds)} seeds failed; logs: {root}", *failures])


class Shop:
    """One seed's application, and what its cluster should have."""

    def __init__(self, shared, root, seed):
        self._shared = shared
        self._seed = seed
        self._namespace = f"shop-{seed}"
        self._directory = root / self._namespace
        self._api = shared.client()
        self._transcript = []
        self._released = {}
        """The files of each release that has succeeded, by its number."""
        self._current = None
        self._was_edited = False
        self._address = ""

    def run(self, count):
        """Return the report of a failure, or ''."""
        self._directory.mkdir()
        self._api.send("POST", self._api.path("namespace"), {"metadata": {"name": self._namespace}})
        try:
            requests = self._take_steps(count)
        except Exception:
            print(f"seed {self._seed} failed", flush=True)
            replay = f"To replay: make test-release-sequences ARGS='-s --seeds {self._seed}'"
            return "\n".join([f"=== seed {self._seed}", *self._transcript, traceback.format_exc(-1), replay])
        finally:
            self._api.send("DELETE", self._api.path("deployments", self._namespace))
        print(f"seed {self._seed} held: {len(self._released)} releases, {requests} requests", flush=True)
        return ""

    def _take_steps(self, count):
        installation, *steps = generate(self._seed)
        self._take(installation)
        with Visitor(self._address) as visitor:
            for step in steps[:count]:
                self._take(step)
                assert not visitor.failures, f"{len(visitor.failures)} requests failed: {visitor.failures[:5]}"
        assert visitor.requests
        return visitor.requests

    def _take(self, step):
        self._note(f"--- {step}")
        last_number = max(self._phases(), default=0)
        may_stay = self._what_may_stay(step)
        migrations = self._migrations() if self._current else 0
        files, command = (step.files, self._apply(step.files)) if step.files else self._rollback(step)
        command += step.options
        if step.disturbance.startswith("kubectl"):
            self._edit_by_hand(step.disturbance)
        if step.disturbance == "concurrent":
            outcomes = self._run_with_rival(step, command)
            may_stay |= {name for files in outcomes for name in _inputs(files)}
        else:
            self._run(command, step, last_number)
            outcomes = [] if step.fault else [files]
        pods = wait_until(self._settled_pods, interval=POLL_SECONDS, details=self._describe)
        self._record(outcomes, last_number)
        checks.check_objects(self._api, self._namespace, self._current, may_stay)
        checks.check_starts(wait_until(lambda: self._starts_of(pods), interval=POLL_SECONDS), pods, self._current)
        if step.files is None or (step.fault == "rejected" and not outcomes):
            assert self._migrations() == migrations, "a migration has run"

    def _record(self, outcomes, last_number):
        """Note the files of the new releases. `outcomes` are those that should have succeeded, in any order."""
        phases = {number: phase for number, phase in self._phases().items() if number > last_number}
        self._note(f"releases: {phases}")
        numbers = sorted(number for number, phase in phases.items() if phase != "Undone")
        assert "Failed" not in phases.values()
        assert len(numbers) <= len(outcomes), "a release that should have failed was not undone"
        if len(outcomes) > 1:
            web = self._api.request("GET", self._api.path("deployment", self._namespace, "web"))
            variables = web["spec"]["template"]["spec"]["containers"][0]["env"]
            outcomes = sorted(outcomes, key=lambda files: {"name": "CODE", "value": files.code} in variables)
        self._released |= dict(zip(reversed(numbers), reversed(outcomes), strict=False))
        self._current = outcomes[-1] if outcomes else self._current

    def _what_may_stay(self, step):
        """Return the ConfigMaps and Secrets that the manual lets a step keep."""
        if step.fault or step.files is None:
            stored = checks.stored_objects(self._api, self._namespace)
            return {(kind, name) for kind, name in stored if name.startswith(("settings", "secrets"))}
        used = [checks.inputs_of(pod["spec"]) for pod in self._api.list("pods", self._namespace)]
        # If the step changes nothing, the previous release is the last but one.
        return set().union(*used, *map(_inputs, list(self._released.values())[-2:]))

    def _apply(self, files, name="shop"):
        path = self._directory / f"{name}.json"
        path.write_text(json.dumps(files.objects()))
        return ["apply", "-f", str(path), "--applyset", "shop", "--prune"]

    def _rollback(self, step):
        """Return the files that the cluster should have afterwards, and the command."""
        numbers = sorted(self._released.keys() & self._phases().keys())
        earlier = numbers[:-1] or numbers
        number = earlier[int(step.chance * len(earlier))]
        files = self._released[number]
        command = ["rollback", "shop", str(number), "--yes"]
        secret = checks.stored_objects(self._api, self._namespace).get(("Secret", files.secret_name))
        if secret and "--secrets" not in step.options:
            values = {key: base64.b64decode(value).decode() for key, value in secret["data"].items()}
            if files.secrets.keys() - values.keys():  # the pods would miss a key, so the user has to choose
                self._run_to_its_end(command, should_fail=True)
                return files, [*command, "--secrets"]
            files = replace(files, secrets=values)
        return files, command

    def _edit_by_hand(self, disturbance):
        files = self._current
        path = self._directory / "by-hand.json"
        edited = replace(files, replicas=3).objects()
        items = [obj for obj in edited if obj["kind"] != "Job"]
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        patch = json.dumps({"data": {"SHOP_MODE": "by-hand"}})
        arguments = {
            "kubectl-scale": ["scale", "deployment/web", "--replicas=3"],
            "kubectl-edit": ["patch", "configmap", files.settings_name, "--patch", patch],
            "kubectl-apply": ["apply", "-f", str(path)],
        }[disturbance]
        command = ["kubectl", "-n", self._namespace, *arguments]
        wait_until(lambda: self._shared.cluster.run(*command, check=False).returncode == 0, interval=1)
        self._was_edited = True

    def _run_with_rival(self, step, command):
        """Apply other files at the same time. Return the files that should have succeeded."""
        settings = step.files.settings | {"SHOP_MODE": "rival"}
        rival = replace(step.files, code=f"{step.files.code}-rival", settings=settings, fault="")
        with ThreadPoolExecutor() as pool:
            other = pool.submit(self._run_to_its_end, self._apply(rival, "rival"), should_fail=False)
            time.sleep(step.chance / 2)
            self._run_to_its_end(command, should_fail=bool(step.fault))
            other.result()
        return [rival] if step.fault else [rival, step.files]

    def _run(self, command, step, last_number):
        """Run a command. If a kill interrupts it, it is repeated only if the cluster has recorded no release."""

        def is_recorded():
            return max(self._phases(), default=0) > last_number

        if not step.disturbance.startswith("kill"):
            self._run_to_its_end(command, should_fail=bool(step.fault), is_recorded=is_recorded)
            return
        with self._start(command) as process:
            if step.chance > 0.1:
                wait_until(lambda: process.poll() is not None or is_recorded(), interval=0.1)
            with suppress(subprocess.TimeoutExpired):
                process.wait(KILL_WITHIN_SECONDS * (step.chance * 10 % 1))
            if step.disturbance == "kill-client":
                process.kill()
            else:
                self._shared.crash(step.disturbance.removeprefix("kill-"))
            self._finish(process)
        if not is_recorded():
            self._run_to_its_end(command, should_fail=bool(step.fault), is_recorded=is_recorded)

    def _run_to_its_end(self, command, *, should_fail, is_recorded=bool):
        kills = self._shared.api_server_kills
        with self._start(command) as process:
            output = self._finish(process)
        has_failed = process.returncode != 0
        if has_failed and self._was_edited and "--force-conflicts" in output and "--force-conflicts" not in command:
            self._run_to_its_end([*command, "--force-conflicts"], should_fail=should_fail, is_recorded=is_recorded)
        elif has_failed and kills != self._shared.api_server_kills:
            if not is_recorded():
                self._run_to_its_end(command, should_fail=should_fail, is_recorded=is_recorded)
        else:
            assert process.returncode == int(should_fail), f"the command has exited with {process.returncode}"

    def _start(self, command):
        return subprocess.Popen(
            [sys.executable, "-m", "windlass.cli", *command, "-n", self._namespace],
            env=self._shared.cluster.environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def _finish(self, process):
        with ExitStack() as cleanup:
            cleanup.callback(process.kill)
            output, _ = process.communicate(timeout=COMMAND_TIMEOUT)
        self._note(f"$ windlass {' '.join(process.args[3:])}: exit status {process.returncode}\n{output.rstrip()}")
        return output

    def _phases(self):
        records = self._api.list("releases", self._namespace)
        return {record["spec"]["number"]: record["status"]["phase"] for record in records}

    def _settled_pods(self):
        """Return the names of the servers and workers, once no release, hook or rollout is in progress."""
        if {"Running", "Undoing", "Waiting"} & set(self._phases().values()):
            return []
        deployments = self._api.list("deployments", self._namespace)
        if not all(map(_is_rolled_out, deployments)):
            return []
        jobs = self._api.list("jobs", self._namespace)
        if not all(job["status"].get("conditions") for job in jobs):
            return []
        pods = [pod["metadata"] for pod in self._api.list("pods", self._namespace)]
        names = [pod["name"] for pod in pods if "app" in pod["labels"] and not pod.get("deletionTimestamp")]
        return names if len(names) == sum(one["spec"]["replicas"] for one in deployments) else []

    def _starts(self):
        service = self._api.request("GET", self._api.path("service", self._namespace, "web"))
        self._address = service["spec"]["clusterIP"]
        return checks.parse_starts(fetch(self._address, "/starts"))

    def _starts_of(self, pods):
        """Return all starts once they include these pods'. The first endpoint may not be in effect yet."""
        with suppress(OSError, HTTPException):
            starts = self._starts()
            return starts if {start["POD"] for start in starts} >= set(pods) else []
        return []

    def _migrations(self):
        return sum(start["ROLE"] == "migrate" for start in self._starts())

    def _describe(self):
        command = ["get", "releases,deployments,jobs,pods", "-n", self._namespace]
        return self._shared.cluster.kubectl(*command, check=False)

    def _note(self, text):
        self._transcript.append(f"{time.strftime('%T')} {text}")


def _inputs(files):
    return {("ConfigMap", files.settings_name), ("Secret", files.secret_name)}


def _is_rolled_out(deployment):
    status = deployment["status"]
    counts = {status.get(count, 0) for count in ("replicas", "updatedReplicas", "availableReplicas")}
    is_observed = status.get("observedGeneration") == deployment["metadata"]["generation"]
    return is_observed and counts == {deployment["spec"]["replicas"]}
