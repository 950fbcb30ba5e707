"""Lets a run go on if its image cannot run the launcher. The API server imports this module. Pure.

An init container checks the image, and its failure does not fail the run. The controller then marks the Job. A Job's
template cannot change, so admission takes the launcher out of each further pod.
"""

from windlass import Obj, ObjView
from windlass.objects import annotations_of
from windlass_run import names
from windlass_run.retention import DAY_SECONDS

WITHOUT_LAUNCHER = (
    "it gets no standard input, its output is a log, only its first process gets SIGTERM, "
    "and only the files of --output come back"
)


def warning(reason: str) -> str:
    """Return what the user of a run without the launcher must know."""
    return f"warning: the run starts without the launcher, because {reason}\nhint: {WITHOUT_LAUNCHER}"


def reason_of(job: ObjView) -> str:
    """Return why the cluster has taken the launcher out of a run, or ''."""
    return annotations_of(job).get(names.NO_LAUNCHER, "")


def job_patch(job: ObjView, reason: str) -> Obj:
    """Return the merge patch after which a Job counts as a run without the launcher."""
    annotations = {names.NO_LAUNCHER: reason, names.LAUNCHER: None, names.DIRECTORY: None}
    patch: Obj = {"metadata": {"uid": job["metadata"]["uid"], "annotations": annotations}}
    if names.DIRECTORY in annotations_of(job) and annotations_of(job).keys().isdisjoint({names.OUTPUT, names.KEEP}):
        patch["spec"] = {"ttlSecondsAfterFinished": DAY_SECONDS}
    return patch


def remove_launcher(pod: Obj, output: str) -> None:
    """Make a new pod start its command directly. `output` is the path of its output, or ''."""
    spec = pod["spec"]
    container: Obj = next((entry for entry in spec.get("containers") or () if entry.get("name") == names.CONTAINER), {})
    command = container.get("command") or []
    init_containers = spec.get("initContainers") or []
    others = [entry for entry in init_containers if entry.get("name") != names.PREPARER]
    if others == init_containers or "--" not in command:  # admission may see a pod twice
        return
    spec["initContainers"] = others
    container["command"] = command[command.index("--") + 1 :]
    pod["metadata"].get("annotations", {}).pop(names.DEFAULT_CONTAINER, None)
    mounts = [mount for mount in container.get("volumeMounts") or () if mount.get("name") != names.VOLUME]
    if output:
        mounts.append({"name": names.VOLUME, "mountPath": output})
    else:  # a claim would tie the run to a node
        spec["volumes"] = [volume for volume in spec["volumes"] if volume.get("name") != names.VOLUME]
        spec["volumes"].append({"name": names.VOLUME, "emptyDir": {}})
    directory = container.get("workingDir")
    if directory and all(mount.get("mountPath") != directory for mount in mounts):
        spec["volumes"].append({"name": "work", "emptyDir": {}})
        mounts.append({"name": "work", "mountPath": directory})
    container["volumeMounts"] = sorted(mounts, key=lambda mount: mount.get("mountPath", ""))
