"""The differences that a sequence may have. Each rule has the name of its row in docs/compose/limits.md.

A rule gets one key of one state, and checks the situation and both values. The rest of that state is still compared,
and so are the later steps. Where a difference would last, a script in REMEDIES removes it before the next step.
If no script can, the rule is in FINAL, and the sequence ends there.
"""

import re
from dataclasses import dataclass

from tests.reference.compose_behaviour.scenarios import Scenario

RESULT = "result"
"""The key of a state that has the step's exit status, after its output if that is compared."""
SUCCESS = "exit 0"
FAILURE = "exit 1"


@dataclass(frozen=True)
class Difference:
    scenario: Scenario
    compose: list[dict]
    """Docker Compose's states, up to that of this step."""
    windlass: list[dict]
    key: str

    @property
    def scripts(self):
        """The steps up to this one."""
        return [str(argument) for _, argument in self.scenario.steps[: len(self.windlass)]]

    @property
    def script(self):
        return self.scripts[-1]

    @property
    def services(self):
        return self.scenario.model["services"]

    @property
    def results(self):
        """This step's result under Docker Compose, and under Windlass."""
        return self.compose[-1][RESULT], self.windlass[-1][RESULT]

    @property
    def expected(self):
        return self.compose[-1].get(self.key)

    @property
    def found(self):
        return self.windlass[-1].get(self.key)

    @property
    def rule(self):
        """The name of the rule that accepts it, or None."""
        return next((name for name, accepts in RULES.items() if accepts(self)), None)


def differences(scenario, compose, windlass):
    """Return how the last of Windlass's states differs from Docker Compose's after the same step."""
    compose = compose[: len(windlass)]
    compared = [Difference(scenario, compose, windlass, key) for key in sorted({*compose[-1], *windlass[-1]})]
    return [one for one in compared if one.expected != one.found]


def _last_task_status(one):
    status = "0"
    last = None
    for script, state in zip(one.scripts, one.compose, strict=True):
        if script.endswith(">out/status"):
            status = script.split()[1]
        if "task ran" in state and not script.startswith("compose run"):
            last = status
    return last


def _old_version_keeps_serving(one):
    waits = "task" in one.services.get("app", {}).get("depends_on", ())
    has_failed = "task ran" in one.compose[-1] and _last_task_status(one) != "0" and one.results == (FAILURE, FAILURE)
    is_old = "app runs" not in one.compose[-1] and "app started" not in one.windlass[-1]
    return one.key.startswith("app ") and waits and has_failed and is_old


def _creators(one):
    """Return the step after which each key last appeared under Docker Compose."""
    creators = {}
    for script, before, after in zip(one.scripts, [{}, *one.compose], one.compose, strict=False):
        creators |= dict.fromkeys(after.keys() - before.keys(), script)
    return creators


def _kept_volumes(one):
    """Return the keys of the volumes that `docker run` created, that only Compose has deleted, and that are unchanged."""
    states = [{}, *one.compose]
    creators = _creators(one)
    deleted = {key: files for key, files in states[-2].items() if key.startswith("volume ") and key not in states[-1]}
    return [
        key for key in deleted if creators[key].startswith("on_volume") and one.windlass[-1].get(key) == deleted[key]
    ]


def _volume_of_docker_is_kept(one):
    kept = _kept_volumes(one)
    is_reported = one.script.startswith("compose down --volumes") and one.results == (SUCCESS, FAILURE)
    return is_reported and bool(kept) and one.key in (RESULT, *kept)


def _remove_kept_volumes(one):
    return "docker volume rm " + " ".join(key.replace("volume ", "${PROJECT}_") for key in _kept_volumes(one))


def _wait_returns_earlier_code(one):
    is_wait = one.key == RESULT and one.script.startswith("compose wait task")
    return is_wait and one.results == (FAILURE, f"exit {_last_task_status(one)}")


def _start_finds_no_container(one):
    named = re.fullmatch(r"compose start (\w+)", one.script)
    if not named or {f"{named[1]} runs", f"{named[1]} ran"} & one.compose[-1].keys():
        return False
    before = [{}, *one.windlass][-2]
    is_of_dependency = "db started" in one.compose[-1] and one.found == before.get(one.key)
    return one.results == (SUCCESS, FAILURE) and (one.key == RESULT or is_of_dependency)


def _start_skips_a_dependency(one):
    if one.key != RESULT or one.script != "compose start" or one.results != (FAILURE, SUCCESS):
        return False
    needed = {name for service in one.services.values() for name in service.get("depends_on", ())}
    return any(not {f"{name} runs", f"{name} ran"} & one.compose[-1].keys() for name in needed)


def _new_name_applies_at_once(one):
    if "compose up" not in one.script or len(one.compose) < 2:
        return False
    before, after = one.compose[-2:]
    volumes = {key: script for key, script in _creators(one).items() if key.startswith("volume ")}
    of_docker = [key for key in volumes.keys() & after.keys() if volumes[key].startswith("on_volume")]
    new = [key for key in volumes.keys() & after.keys() if key not in before]
    keeps_old = any(after[key] == after.get("db sees /data") for key in of_docker)
    has_new = any(one.windlass[-1].get(key) == one.windlass[-1].get("db sees /data", ()) for key in new)
    return keeps_old and has_new and (one.key in new or one.key.endswith((" sees /data", " started")))


def _unused_volume_is_not_created(one):
    is_new = one.key.startswith("volume ") and one.key not in [{}, *one.compose][-2]
    return "--no-recreate" in one.script and is_new and (one.expected, one.found) == ("", None)


def _same_image_replaces_nothing(one):
    if one.key != "app started" or one.found or "compose up" not in one.script:
        return False
    for script, state in reversed(list(zip(one.scripts[:-1], one.compose[:-1], strict=True))):
        if script.startswith("docker build"):
            return state.get("app runs") == one.compose[-1].get("app runs")
        if one.key in state and "compose up" in script:
            break
    return False


def _pull_leaves_it_to_the_build(one):
    is_built = any("build" in service for service in one.services.values())
    is_pull = one.key == RESULT and one.script.startswith("compose pull")
    return is_pull and is_built and one.results == (FAILURE, SUCCESS)


def _stopped_service_has_no_container(one):
    is_logs = one.key == RESULT and one.script.startswith("docker logs")
    return is_logs and "db runs" not in one.compose[-1] and one.found == FAILURE


def _new_key_replaces_nothing(one):
    service, _, fact = one.key.partition(" ")
    mount = f"{service} sees /data"
    if fact != "started" or one.found or mount not in one.compose[-1]:
        return False
    for (kind, step), state in reversed(list(zip(one.scenario.steps, one.compose[:-1], strict=False))):
        if kind == "edit" and None in step.get("volumes", {}).values():
            return any(volume and "name" in volume for volume in step["volumes"].values())
        if one.key in state and "compose up" in step and "--no-recreate" not in step:
            break
    return False


def _build_is_not_in_the_output(one):
    if one.key != RESULT or not one.script.startswith("compose run"):
        return False
    return re.sub(r"(?s)\ASending build context.*\nSuccessfully tagged \S+\n", "", one.expected) == one.found


RULES = {
    "A new volume with `--no-recreate`": _unused_volume_is_not_created,
    "`docker build` of unchanged files": _same_image_replaces_nothing,
    "A new `name` for a volume that `docker` created": _new_name_applies_at_once,
    "`start` when a dependency has no container": _start_skips_a_dependency,
    "A build during `run`": _build_is_not_in_the_output,
    "A new key for the same volume": _new_key_replaces_nothing,
    "A failed migration": _old_version_keeps_serving,
    "`wait` for a service that has exited": _wait_returns_earlier_code,
    "`start` of a service without a container": _start_finds_no_container,
    "`down -v` after a takeover": _volume_of_docker_is_kept,
    "A failed pull of an image that can be built": _pull_leaves_it_to_the_build,
    "`docker logs` of a stopped service": _stopped_service_has_no_container,
}
FINAL = {
    "A new volume with `--no-recreate`",
    "A new `name` for a volume that `docker` created",
    "`start` of a service without a container",
}
REMEDIES = {
    "A failed migration": lambda _: "compose stop app",
    "`down -v` after a takeover": _remove_kept_volumes,
}
