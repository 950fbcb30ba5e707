"""What a container runs: its image, command, environment and hooks, and how it is stopped."""

import math
import re
from collections.abc import Mapping, Sequence

from windlass import Obj
from windlass.objects import parse_duration
from windlass_compose.markers import STOP_SIGNAL, UNSET_ENV
from windlass_compose.translation.drafts import Draft
from windlass_compose.translation.inputs import Edition
from windlass_compose.translation.security import set_user
from windlass_compose.translation.storage.files import add_secret

STOP_SECONDS = "10s"
DRAIN_SECONDS = 6
"""How long an old pod keeps serving. The proxies follow within a second, and a DNS response is valid for 5."""
HOLD_DRAIN_SECONDS = 2
"""The same for a pod that stops first. Its clients wait meanwhile, and keep their address."""
PULL_POLICIES = {"always": "Always", "never": "Never"}
DEFAULT_PULL_POLICIES = (None, "missing", "if_not_present", "build")
_SECRET_KEY = re.compile(r"[\w-][\w.-]{0,252}", re.ASCII)
_SIGNAL = re.compile(r"[A-Z0-9]{1,12}([+-]\d{1,2})?")


def literal(words: Sequence[str]) -> list[str]:
    """Escape words in which Kubernetes would expand `$(VAR)` and `$$`."""
    return [word.replace("$", "$$") for word in words]


def whole_seconds(duration: str) -> int:
    """Return a duration in seconds, rounded up."""
    return math.ceil(parse_duration(duration))


def add_process(draft: Draft, built_image: str) -> None:
    """Set the image, the command and the environment."""
    source = draft.source
    container = draft.container
    container["name"] = draft.object_name
    container["image"] = built_image or source.get("image")
    if not container["image"]:
        draft.reject("build", "no image was built; run `windlass apply -f FILE` where the source code is")
    container["imagePullPolicy"] = "IfNotPresent" if built_image else _pull_policy(draft)
    _set_command(draft)
    container.update(_environment(draft, draft.section("environment")))
    _unset_variables(draft, draft.object_name, draft.section("environment"))
    for key, field in (("working_dir", "workingDir"), ("stdin_open", "stdin"), ("tty", "tty")):
        if source.get(key):
            container[field] = source[key]
    draft.pod.update(enableServiceLinks=False, automountServiceAccountToken=False)
    secret = draft.section("x-windlass").get("pull_secret")
    if secret:
        draft.pod["imagePullSecrets"] = [{"name": secret}]


def _pull_policy(draft: Draft) -> str:
    policy = draft.source.get("pull_policy")
    if policy not in PULL_POLICIES and policy not in DEFAULT_PULL_POLICIES:
        draft.warn("pull_policy", "nodes do not pull periodically, so the image is pulled for each new container")
        return "Always"
    return PULL_POLICIES.get(str(policy), "IfNotPresent")


def _set_command(draft: Draft) -> None:
    entrypoint = draft.source.get("entrypoint")
    command = draft.source.get("command") or []
    if entrypoint in ([], [""]):
        # Only a `command` replaces the image's entrypoint.
        entrypoint = command or (draft.image and draft.image.command)
        command = []
        if not (entrypoint or draft.project.facts.is_preliminary):
            draft.reject("entrypoint", "an empty entrypoint needs a `command`; copy the image's CMD there")
    if entrypoint:
        draft.container["command"] = literal(entrypoint)
    if command:
        draft.container["args"] = literal(command)


def _environment(draft: Draft, variables: Mapping[str, str | None]) -> Obj:
    """Put the variables into a Secret, because any of them may be a password. Return the container's fields."""
    values = {
        name: str(value).encode(errors="surrogateescape") for name, value in variables.items() if value is not None
    }
    if not values:
        return {}
    if all(map(_SECRET_KEY.fullmatch, values)):
        return {"envFrom": [{"secretRef": {"name": add_secret(draft, "environment", values)}}]}
    keys = {name: f"variable-{number}" for number, name in enumerate(sorted(values))}
    secret = add_secret(draft, "environment", {key: values[name] for name, key in keys.items()})
    references = {name: {"secretKeyRef": {"name": secret, "key": key}} for name, key in keys.items()}
    return {"env": [{"name": name, "valueFrom": reference} for name, reference in references.items()]}


def _unset_variables(draft: Draft, container: str, variables: Mapping[str, str | None]) -> None:
    """Remove the variables without a value from those of the image, which no field of a pod can do."""
    names = sorted(name for name, value in variables.items() if value is None and _SECRET_KEY.fullmatch(name))
    if names and draft.edition >= Edition.V0_7:
        earlier = draft.annotations.get(UNSET_ENV, "").split()
        draft.annotations[UNSET_ENV] = " ".join([*earlier, *(f"{container}={name}" for name in names)])


def add_lifecycle(draft: Draft) -> None:
    """Add the hooks and the way of stopping. Call it once the mounts and `stops_first` are known."""
    for number, step in enumerate(draft.source.get("pre_start") or (), start=1):
        draft.pod.setdefault("initContainers", []).append(_init_container(draft, f"pre-start--{number}", step))
    hooks = {"postStart": _hook(draft, "post_start"), "preStop": _hook(draft, "pre_stop")}
    grace_seconds = whole_seconds(draft.source.get("stop_grace_period") or STOP_SECONDS)
    if not (draft.stops_first or draft.is_one_off):
        grace_seconds += DRAIN_SECONDS
        if hooks["preStop"]:
            draft.warn("pre_stop", f"requests may arrive while it runs; start the command with `sleep {DRAIN_SECONDS}`")
        else:
            hooks["preStop"] = {"sleep": {"seconds": DRAIN_SECONDS}}
    elif not (draft.is_one_off or hooks["preStop"]):
        grace_seconds += HOLD_DRAIN_SECONDS
        hooks["preStop"] = {"sleep": {"seconds": HOLD_DRAIN_SECONDS}}
    if any(hooks.values()):
        draft.container["lifecycle"] = {name: hook for name, hook in hooks.items() if hook}
    # Without any grace period, the API server would remove a pod while its container still runs.
    draft.pod["terminationGracePeriodSeconds"] = max(grace_seconds, 1)
    stop_signal = str(draft.source.get("stop_signal") or "").upper()
    if stop_signal:
        draft.annotations[STOP_SIGNAL] = stop_signal
        if not _SIGNAL.fullmatch(stop_signal):
            draft.reject("stop_signal", "use a signal's name or number, such as SIGINT")


def _hook(draft: Draft, key: str) -> Obj:
    hooks = draft.source.get(key) or ()
    if len(hooks) > 1:
        draft.reject(key, "a container has only one such hook; join the commands with `sh -c`")
    return {"exec": {"command": hooks[0]["command"]}} if hooks else {}


def _init_container(draft: Draft, name: str, step: Obj) -> Obj:
    inherited = ("image", "imagePullPolicy", "workingDir", "volumeMounts")
    container = {field: draft.container[field] for field in inherited if field in draft.container}
    container["name"] = name
    container["securityContext"] = {"privileged": True} if step.get("privileged") else {}
    draft.charge([container, list(draft.section("environment"))])
    variables = {**draft.section("environment"), **(step.get("environment") or {})}
    container.update(_environment(draft, variables))
    _unset_variables(draft, name, variables)
    if step.get("image"):
        container["image"] = step["image"]
    if step.get("working_dir"):
        container["workingDir"] = step["working_dir"]
    if step.get("command"):
        container["args"] = literal(step["command"])
    service_user = None if step.get("image") else draft.source.get("user")
    set_user(draft, container, step.get("user") or service_user or "")
    if draft.replicas > 1 and not step.get("per_replica"):
        draft.warn("pre_start", "it runs for each replica; to run a step once, make it a service of its own")
    return container
