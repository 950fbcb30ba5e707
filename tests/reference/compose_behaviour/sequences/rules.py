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


def _is_left_waiting(one):
    """Return whether a failed migration has kept `app` from starting under Docker Compose, in or before this step."""
    if "task" not in one.services.get("app", {}).get("depends_on", ()):
        return False
    for script, state in reversed(list(zip(one.scripts, one.compose, strict=True))):
        is_restarted_now = state is one.compose[-1] and script == "compose restart app"
        if script.startswith("compose down") or ("app runs" in state and not is_restarted_now):
            return False
        if "task ran" in state and state[RESULT] == FAILURE:
            return True
    return False


def _service_goes_on_waiting(one):
    if not _is_left_waiting(one):
        return False
    version = one.windlass[-1].get("app runs")
    is_previous = version in {state["app runs"] for state in one.windlass[:-1] if "app runs" in state}
    if one.key != RESULT:
        return one.key.startswith("app ") and bool(version) and (is_previous or _last_task_status(one) == "0")
    if one.script.startswith("compose ps"):
        return len({result.replace("app created", "app exited") for result in one.results}) == 1
    return one.script == "compose start" and is_previous and one.results == (FAILURE, SUCCESS)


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
    return one.key == RESULT and one.results == (SUCCESS, FAILURE)


def _deploys(script):
    return bool(re.search("compose (up|create|run)", script))


def _only_creates(script):
    return script.startswith(("compose create", "compose up --no-start"))


def _unnoticed_name(one):
    """Return the key of the new volume that Compose has created without giving it to the existing containers, or None.

    Compose notices a new name only if it has created one of the existing volumes under the present key.
    """
    labelled = set()
    unnoticed = None
    for (kind, step), before, after in zip(one.scenario.steps, [{}, *one.compose], one.compose, strict=False):
        if kind == "edit" and None in step.get("volumes", {}).values():
            labelled.clear()
        elif str(step).startswith("compose down") or step in ("compose up -d", "compose create"):
            unnoticed = None
        labelled &= after.keys()
        for key in after.keys() - before.keys():
            if key.startswith("volume ") and _deploys(step):
                is_renamed = f"${{PROJECT}}_{key.split()[1]}" in _edited_names(one)
                unnoticed = key if is_renamed and not labelled else None
                labelled.add(key)
    return unnoticed


def _edited_names(one):
    edits = (step for kind, step in one.scenario.steps[: len(one.compose)] if kind == "edit")
    return {volume.get("name") for edit in edits for volume in edit.get("volumes", {}).values() if volume}


def _new_name_applies_at_once(one):
    new = _unnoticed_name(one)
    files = one.compose[-1].get(new)
    seen = [value for key, value in one.compose[-1].items() if key.endswith(" sees /data")]
    is_left_out = files == "" or any(value != files for value in seen)
    has_task_used_old = "task ran" in one.compose[-1] and "rows" not in (files or "")
    if files is None or not (is_left_out or has_task_used_old):
        return False
    before, after = one.windlass[-2:]
    service, _, fact = one.key.partition(" ")
    if _only_creates(one.script):  # it stops what it replaces
        return f"{service} sees /data" in before and f"{service} runs" not in after
    if service == "volume":
        return bool(one.found) if one.key == new else one.found == before.get(one.key)
    if fact == "sees /data" and one.found is not None and one.found == before.get(one.key):
        return "task ran" in after  # only Compose's task has written to the old volume
    has_new = new in after and after.get(f"{service} sees /data") == after[new]
    return has_new and fact in ("started", "sees /data") and one.found is not None


def _same_image_replaces_nothing(one):
    if not (one.key.startswith("app ") and _deploys(one.script)) or len(one.compose) < 2:
        return False
    before, after = one.compose[-2:]
    is_same = "app runs" in before and before["app runs"] == after.get("app runs")
    if one.key != "app started" or one.found or not is_same or "-V" in one.script:
        return False
    # Whether `docker build` built the tagged image, and that of the container.
    is_tag_plain = False
    is_container_plain = False
    for script, state in zip(one.scripts[:-1], one.compose, strict=False):
        if "build" in script:
            is_tag_plain = script.startswith("docker build")
        if one.key in state and _deploys(script) and "--no-recreate" not in script:
            is_container_plain = is_tag_plain
    return is_container_plain != (is_tag_plain and "--build" not in one.script)


def _image_of_another_service_is_built(one):
    is_shared = "build" in one.services.get("app", {}) and one.services.get("task", {}).get("image") == "$IMAGE"
    is_for_task = _deploys(one.script) and one.script.endswith(" task")
    has_failed = one.results[0] == FAILURE and "task ran" not in one.compose[-1]
    was_used = any(state.keys() & {"app runs", "task ran"} for state in one.compose)
    has_run = "task ran" in one.windlass[-1] and one.found is not None
    return is_shared and is_for_task and has_failed and not was_used and has_run


def _pull_leaves_it_to_the_build(one):
    is_built = any("build" in service for service in one.services.values())
    is_pull = one.key == RESULT and one.script.startswith("compose pull")
    return is_pull and is_built and one.results == (FAILURE, SUCCESS)


def _stopped_service_has_no_container(one):
    is_logs = one.key == RESULT and one.script.startswith("docker logs")
    return is_logs and "db runs" not in one.compose[-1] and one.found == FAILURE


def _build_is_not_in_the_output(one):
    if one.key != RESULT or not one.script.startswith("compose run"):
        return False
    return re.sub(r"(?s)\ASending build context.*\nSuccessfully tagged \S+\n", "", one.expected) == one.found


RULES = {
    "An image that another service builds": _image_of_another_service_is_built,
    "`docker build` of unchanged files": _same_image_replaces_nothing,
    "A new `name` for a volume that Compose has not labelled": _new_name_applies_at_once,
    "A build during `run`": _build_is_not_in_the_output,
    "A failed migration": _old_version_keeps_serving,
    "After a failed migration": _service_goes_on_waiting,
    "`wait` for a service that has exited": _wait_returns_earlier_code,
    "`start` of a service without a container": _start_finds_no_container,
    "`down -v` after a takeover": _volume_of_docker_is_kept,
    "A failed pull of an image that can be built": _pull_leaves_it_to_the_build,
    "`docker logs` of a stopped service": _stopped_service_has_no_container,
}
FINAL = {
    "After a failed migration",
    "A new `name` for a volume that Compose has not labelled",
    "An image that another service builds",
}
REMEDIES = {
    "A failed migration": lambda _: "compose stop app",
    "`down -v` after a takeover": _remove_kept_volumes,
}
