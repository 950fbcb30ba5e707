"""Puts a run's command under the launcher, and its working directory on a volume. `inside` describes both."""

import base64
import copy
import json
import posixpath
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from pathlib import Path
from typing import NamedTuple

from windlass import Obj, WindlassError
from windlass.objects import annotations_of
from windlass_run import names, retention
from windlass_run.manifests import MAX_RESTARTS, SCRATCH, claim_spec, shared_claims
from windlass_run.names import PROGRAMS_VOLUME
from windlass_run.options import Options
from windlass_run.workdir.places import Place, is_below

VOLUME_PATH = "/windlass/run"
PROGRAMS_PATH = "/windlass/launcher"
SEEDS_PATH = "/windlass/seeds"
STATE_PATH = "/dev/shm/.windlass"  # noqa: S108 - the pod's own
INTERPRETERS = {"py": ["/venv/bin/python", "-I", "-S"], "sh": ["/bin/sh"]}
TOOLS = "cat cp dd find grep head ls mkdir mkfifo mv readlink rm sleep sort stat tar tee uniq"
"""What the launcher needs in an existing image."""
EXPECT_SECONDS = 3
LINGER_SECONDS = 5
"""A finished pod holds its GPUs for at most this long. Whatever takes longer is fetched through a small pod."""
EXPECT_WITHOUT_CLAIM_SECONDS = 20
LINGER_WITHOUT_CLAIM_SECONDS = 3600
SHORT_LIMIT_SECONDS = 30
"""Waiting for a client could take a finished program past a time limit that is shorter than this."""
SENDER_SECONDS = 60
SAVE_SECONDS = 5
CHECK_FAILURES = (125, 126, 127, 128)
"""The launcher's exit code for a missing tool, and those of runtimes for a missing shell."""


class Storage(Enum):
    """Where a working directory is."""

    CLAIM = auto()
    CLAIM_FOR_EACH_POD = auto()
    POD = auto()


class Layout(NamedTuple):
    """What a client must know of a run that it has not submitted. `language` is a key of INTERPRETERS."""

    language: str
    root: str
    outputs: Sequence[str]
    streams: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Launch:
    """How a run is put under the launcher.

    `streams` and `input` are the launcher's settings. `seeds` are the files from which the working directory is filled.
    With `has_large_seeds`, the image or the client has the archives, instead of the ConfigMap.
    """

    places: Sequence[Place]
    storage: Storage
    size: str
    streams: str = "separate"
    input: str = "none"
    is_followed: bool = False
    seeds: Mapping[str, bytes] = field(default_factory=dict)
    has_large_seeds: bool = False
    alias: str = ""
    """A second path for the first place."""
    checks_image: bool = False
    """Whether the cluster must find out if the launcher works in an existing image. See `fallback`."""


def layout_of(job: Obj) -> Layout | None:
    """Return a run's layout, or None if it has no launcher. Raises WindlassError."""
    text = annotations_of(job).get(names.LAUNCHER)
    if text is None or names.NO_LAUNCHER in annotations_of(job):
        return None
    try:
        values = json.loads(text)
        layout = Layout(*(values[name] for name in Layout._fields))
        if layout.language in INTERPRETERS and all(map(posixpath.isabs, [layout.root, *layout.outputs])):
            return layout
    except ValueError, TypeError, KeyError:
        pass
    raise WindlassError(f"the annotation {names.LAUNCHER} of the Job is damaged, or from a later version of Windlass")


def command_of(language: str, program: str, *arguments: str) -> list[str]:
    """Return the command line of a program in `inside`."""
    return [*INTERPRETERS[language], f"{PROGRAMS_PATH}/{program}.{language}", *arguments]


def with_launcher(objects: Sequence[Obj], launch: Launch, options: Options) -> list[Obj]:
    """Return the objects of a run, given those that it would have with neither a launcher nor an output."""
    job = copy.deepcopy(objects[0])
    language = "sh" if options.image else "py"
    root, *outputs = (place.remote for place in launch.places)
    template = job["spec"]["template"]
    spec = template["spec"]
    container = spec["containers"][0]
    added = _add_volumes(job, launch, language)
    if not all(text.rpartition(":")[2].startswith("/") for text in options.outputs):
        container.setdefault("workingDir", SCRATCH)
    own_mounts = [
        {"name": names.VOLUME, "mountPath": VOLUME_PATH},
        {"name": PROGRAMS_VOLUME, "mountPath": PROGRAMS_PATH, "readOnly": True},
    ]
    container["volumeMounts"] = [*own_mounts, *_with_places(container["volumeMounts"], launch.places, language)]
    if launch.alias:
        container["volumeMounts"].append({"name": names.VOLUME, "mountPath": launch.alias, "subPath": f"files{root}"})
    settings = [f"{name}={value}" for name, value in _settings(launch, options).items()]
    container["command"] = command_of(language, "launcher", *settings, "--", *container["command"])
    if language == "py":
        seeds = SEEDS_PATH if launch.has_large_seeds else PROGRAMS_PATH
        copying = command_of("py", "volume", "prepare", VOLUME_PATH, root, seeds)
        spec["initContainers"] = [_preparer(container, copying, own_mounts)]
    elif launch.checks_image and len(outputs) <= 1 and not options.include:  # more than that needs the launcher
        spec["initContainers"] = [_preparer(container, command_of("sh", "launcher", *settings, "--"), own_mounts)]
        job["metadata"]["annotations"][names.FALLBACK] = outputs[0] if outputs else ""
        _survive_failed_check(job["spec"])
    if outputs:
        job["metadata"]["annotations"][names.OUTPUT] = "python" if language == "py" else "tar"
    template["metadata"]["annotations"] |= shared_claims(spec) | {names.DEFAULT_CONTAINER: names.CONTAINER}
    job["metadata"]["annotations"][names.LAUNCHER] = json.dumps(
        Layout(language, root, outputs, launch.streams)._asdict()
    )
    job["spec"]["podReplacementPolicy"] = "Failed"  # two attempts must not share a directory
    if launch.storage is not Storage.POD:
        job["metadata"]["annotations"][names.DIRECTORY] = root
        retention.set_period(job, options.keep)
        if outputs and launch.storage is Storage.CLAIM:
            job["metadata"]["annotations"][names.WAITS] = "true"
        if options.user and not options.volumes:  # a node would also give the files of the user's claims to the group
            spec["securityContext"] |= {"fsGroup": options.user, "fsGroupChangePolicy": "OnRootMismatch"}
    return [job, *added, *objects[1:]]


def _survive_failed_check(spec: Obj) -> None:
    """Replace a pod whose check fails. The failure counts, so the run still ends on a cluster that has no fallback."""
    if "podFailurePolicy" not in spec:  # a gang, which any other failure ends
        spec["podFailurePolicy"] = {"rules": [{"action": "FailJob", "onPodConditions": [{"type": "PodScheduled"}]}]}
        spec["backoffLimit"] = spec["completions"] * MAX_RESTARTS
    codes = {"containerName": names.PREPARER, "operator": "In", "values": list(CHECK_FAILURES)}
    spec["podFailurePolicy"]["rules"].insert(0, {"action": "Count", "onExitCodes": codes})


def _add_volumes(job: Obj, launch: Launch, language: str) -> list[Obj]:
    """Add the two volumes, and return the objects that they need."""
    name = job["metadata"]["name"]

    def new(kind: str, suffix: str) -> Obj:
        metadata = {
            "name": f"{name}-{suffix}",
            "namespace": job["metadata"]["namespace"],
            "labels": {names.LABEL: name},
        }
        return {"apiVersion": "v1", "kind": kind, "metadata": metadata}

    programs = [Path(__file__).with_name("inside") / f"{stem}.{language}" for stem in ("launcher", "volume")]
    config = new("ConfigMap", PROGRAMS_VOLUME)
    config["data"] = {path.name: path.read_text() for path in programs}
    config["binaryData"] = {key: base64.b64encode(data).decode() for key, data in launch.seeds.items()}
    objects = [config]
    source: Obj = {"emptyDir": {}}
    if launch.storage is Storage.CLAIM:
        objects.insert(0, new("PersistentVolumeClaim", names.VOLUME) | {"spec": claim_spec(launch.size)})
        source = {"persistentVolumeClaim": {"claimName": f"{name}-{names.VOLUME}"}}
    elif launch.storage is Storage.CLAIM_FOR_EACH_POD:
        template = {"metadata": {"labels": {names.LABEL: name}}, "spec": claim_spec(launch.size)}
        source = {"ephemeral": {"volumeClaimTemplate": template}}
    spec = job["spec"]["template"]["spec"]
    spec["volumes"] = [
        *(volume for volume in spec["volumes"] if volume["name"] != "work"),
        {"name": names.VOLUME, **source},
        {"name": PROGRAMS_VOLUME, "configMap": {"name": config["metadata"]["name"]}},
    ]
    return objects


def _with_places(mounts: Sequence[Obj], places: Sequence[Place], language: str) -> list[Obj]:
    """Mount as few places as possible, since no file can be renamed across a mount point."""
    result = [mount for mount in mounts if mount["name"] != "work"]
    other_paths = [mount["mountPath"] for mount in result]
    for path in sorted({place.remote for place in places}):
        around = [mount for mount in result if is_below(path, mount["mountPath"])]
        outer = max(around, key=lambda mount: len(mount["mountPath"]), default=None)
        is_covered = False
        if outer and outer["name"] == names.VOLUME:
            # Without an init container, the runtime creates a mount point's parents, where only root can write.
            top = posixpath.join(outer["mountPath"], posixpath.relpath(path, outer["mountPath"]).partition("/")[0])
            is_covered = language == "py" or not any(is_below(other, top) for other in other_paths)
        is_users_own = path == places[0].remote and path in other_paths
        if not (is_covered or is_users_own):
            result.append({"name": names.VOLUME, "mountPath": path, "subPath": f"files{path}"})
    return sorted(result, key=lambda mount: mount["mountPath"])


def _settings(launch: Launch, options: Options) -> dict[str, object]:
    settings: dict[str, object] = {
        "volume": VOLUME_PATH,
        "state": STATE_PATH,
        "message": "/dev/termination-log",
        "streams": launch.streams,
        "input": launch.input,
        "expect": EXPECT_SECONDS,
        "linger": LINGER_SECONDS,
        "timeout": SENDER_SECONDS,
    }
    if launch.storage is Storage.POD:
        settings |= {"expect": EXPECT_WITHOUT_CLAIM_SECONDS, "linger": LINGER_WITHOUT_CLAIM_SECONDS}
    elif 0 < options.time < SHORT_LIMIT_SECONDS:
        settings |= {"expect": 0, "linger": 0}
    if not launch.is_followed:
        settings["expect"] = 0
    if options.image:
        settings |= {"seeds": PROGRAMS_PATH, "upload": "yes" if launch.has_large_seeds else "no", "work": SCRATCH}
        settings["tools"] = TOOLS
        settings["pause"] = SAVE_SECONDS
    return settings


def _preparer(container: Obj, command: list[str], mounts: Sequence[object]) -> Obj:
    """Return the container that checks the image, or copies the code, over which the program has the copy mounted."""
    preparer: Obj = {key: copy.deepcopy(container[key]) for key in ("image", "securityContext") if key in container}
    preparer["resources"] = {
        side: {key: amounts[key] for key in ("cpu", "memory") if key in amounts}
        for side, amounts in container.get("resources", {}).items()
    }
    return preparer | {
        "name": names.PREPARER,
        "command": command,
        "volumeMounts": copy.deepcopy(mounts),
        "terminationMessagePolicy": "FallbackToLogsOnError",
    }
