"""What the spec forbids a container: writing, reading, running a file, opening a port, and capabilities. Pure."""

import posixpath
import re

from windlass.objects import annotations_of
from windlass_diagnosis.causes import files
from windlass_diagnosis.causes.cause import Cause
from windlass_diagnosis.causes.paths import path_in
from windlass_diagnosis.causes.settings import Mount, Settings, volume_sources
from windlass_diagnosis.causes.signs import ErrorLine
from windlass_diagnosis.ports import ports_of

CAPABILITIES = {
    "CHOWN": r"chown|ownership",
    "SETUID, SETGID": r"set(?:res)?[ug]id|set ?groups|switching to|su-exec",
    "FOWNER": r"chmod|chang\w+ permissions",
    "NET_RAW": r"\bping\b|raw socket",
    "SYS_CHROOT": r"chroot",
}
"""The operations that need a capability."""
DEFAULT_MODE = 0o644
FIRST_UNPRIVILEGED_PORT = 1024
ULIMITS = "windlass.dev/ulimits"
_PORT = re.compile(r"(?:[Pp]ort |\d\.\d{1,3}:|[\s:\]*]:|', )(\d{2,5})\b")
_FORBIDDEN = re.compile(r'serviceaccount:([a-z0-9.:-]{1,300})\\?" cannot (\w{1,20}) resource \\?"([a-z0-9./-]{1,99})')


def read_only(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Find the setting that makes a file system read-only."""
    lacks_tmp = "temporary directory" in error_line.line
    path = "/tmp" if lacks_tmp else path_in(error_line, settings)  # noqa: S108 - in the container
    mount = settings.mount_at(path)
    written = f'it writes to "{path}"' if path else "it writes a file"
    if mount and mount.is_projected:
        fix = "Write elsewhere. Or mount an `emptyDir` there, and let an init container copy the files into it."
        return Cause(f"{written} in {mount.title}, whose files are always read-only", fix)
    if mount and (mount.spec.get("readOnly") or mount.volume.get("persistentVolumeClaim", {}).get("readOnly")):
        return Cause(f"{written}, and {mount.title} is mounted read-only", "Remove `readOnly` from the mount.")
    if mount is None and settings.security("readOnlyRootFilesystem") and not path.startswith(("/proc/", "/sys/")):
        parent = posixpath.dirname(path)
        directory = path if parent in ("/", "/var") else parent
        place = f'"{directory}"' if path.startswith("/") else "that directory"
        fix = f"Mount an `emptyDir` volume at {place}, or remove `readOnlyRootFilesystem`."
        return Cause(f"{written}, and `readOnlyRootFilesystem` is set", fix)
    return None


def full(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Find the limit of a full volume."""
    mount = settings.mount_at(path_in(error_line, settings))
    if not mount:
        return None
    directory = mount.volume.get("emptyDir", {})
    if directory.get("medium") and directory.get("sizeLimit"):
        because = f"{mount.title} is full at its `sizeLimit` of {directory['sizeLimit']}"
        return Cause(because, "Raise the limit, or write less.")
    return None


def open_files(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Find the limit of open files. The kernel reports two limits of the node with the same words."""
    line = error_line.line.lower()
    if "open files in system" in line:
        return Cause("its node has too many open files", "Raise the sysctl `fs.file-max` on the node.", is_guess=True)
    if re.search(r"inotify|fsnotify|\bwatch", line):
        fix = "Raise the sysctl `fs.inotify.max_user_instances` on the node."
        return Cause("its user has no inotify instances left on the node", fix, is_guess=True)
    name = settings.container.name
    entries = annotations_of(settings.pod).get(ULIMITS, "")
    limits = re.findall(rf"(?<!\S){re.escape(name)}=nofile:(\d+):", entries)
    fix = f"Check that it closes its files and connections, or raise `nofile` in the annotation `{ULIMITS}`."
    if limits:
        return Cause(f"the annotation `{ULIMITS}` limits it to {limits[-1]} open files", fix)
    fix += " With a CRI runtime, raise `LimitNOFILE` of its systemd unit instead."
    return Cause("it needs more open files than the runtime's limit", fix, is_guess=True)


def denied(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Compare `permission denied` with the container's user and the modes of its files."""
    path = path_in(error_line, settings)
    user = _user(settings)
    ports = {*map(int, _PORT.findall(error_line.line)[-1:])} or ports_of(settings.container)
    port = min(ports, default=FIRST_UNPRIVILEGED_PORT)
    is_binding = re.search(r"\b(?:bind|listen)\b", error_line.line) or ".bind(" in "".join(settings.log[-3:])
    if user and port < FIRST_UNPRIVILEGED_PORT and is_binding and not path:
        fix = f"Listen on a port from {FIRST_UNPRIVILEGED_PORT} up, and make it the Service's `targetPort`."
        return Cause(f"it runs as {user}, and only root may open port {port}", fix)
    mount = settings.mount_at(path)
    if re.search(r"^exec |exec: ", error_line.line) or settings.container.last_exit.get("exitCode") == 126:
        return _not_executable(path, error_line, mount, settings) if path else None
    if not path.startswith("/") or not (user or mount):
        return None
    who = f"it runs as {user or 'the user of its image'}"
    if mount is None:
        fix = (
            "Mount an `emptyDir` volume where it writes, give the user that directory in the image, or change "
            "`runAsUser`."
        )
        return Cause(f'{who}, who has no access to "{path}"', fix)
    if mount.is_projected:
        mode = _mode(path, mount)
        because = f'{who}, and "{path}" in {mount.title} belongs to root and has the mode {mode:04o}'
        fix = "Set `securityContext.fsGroup` for the pod. Or let everybody read the file, with `defaultMode: 0444`."
        return None if mode & 0o004 else Cause(because, fix, is_guess=not user)
    fix = "Give the directory to that user with `chown`, or set `runAsUser` to its owner."
    if "hostPath" not in mount.volume and settings.security("fsGroup") is None:
        fix += " `securityContext.fsGroup` also gives the pod access."
    return Cause(f'{who}, who has no access to "{path}" in {mount.title}', fix, is_guess=not user)


def not_permitted(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Find the user or the dropped capability that forbids an operation."""
    needed = next((name for name, words in CAPABILITIES.items() if re.search(words, error_line.line.lower())), "")
    capabilities = settings.security("capabilities") or {}
    user = _user(settings)
    if needed and user:
        fix = "Remove that step, or set `runAsUser: 0` for this container."
        return Cause(f"it runs as {user}, and does something that only root may do", fix)
    names = set(needed.split(", "))
    if not needed or settings.security("privileged") or names <= {*(capabilities.get("add") or ())}:
        return None
    fix = f"Set `securityContext.capabilities.add: [{needed}]`."
    if {"ALL", *names} & {*(capabilities.get("drop") or ())}:
        return Cause(f"it needs the capability {needed}, which `capabilities.drop` removes", fix)
    return None


def port_in_use(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Find who shares the container's ports."""
    logged = {int(port) for port in _PORT.findall(error_line.line)[-1:]}
    for other in settings.others:
        if not other.state("running"):
            continue
        shared = (logged or ports_of(settings.container)) & ports_of(other)
        if shared:
            fix = "Give one of them another port. They share one network address."
            return Cause(f"container {other.name} in the same pod also uses port {min(shared)}", fix)
    if logged and settings.pod["spec"].get("hostNetwork"):
        fix = "Remove `hostNetwork`, or choose a port that is free on the node."
        return Cause(f"it has `hostNetwork`, and another program on the node uses port {min(logged)}", fix)
    return None


def api_forbidden(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Explain the API server's denial of a request, if it names the pod's own account."""
    found = _FORBIDDEN.search(error_line.line)
    account = settings.pod["spec"].get("serviceAccountName", "default")
    if not found or found[1] != f"{settings.namespace}:{account}":
        return None
    kind = "ClusterRole" if "cluster scope" in error_line.line else "Role"
    fix = f"Allow that in a {kind}, and bind it to the account with a {kind}Binding. Check `serviceAccountName` too."
    return Cause(f'its ServiceAccount "{account}" may not "{found[2]} {found[3]}"', fix)


def _not_executable(path: str, error_line: ErrorLine, mount: Mount | None, settings: Settings) -> Cause | None:
    if mount and mount.is_projected and mount.path == path and not mount.contents().get(path):
        return files.directory(error_line, settings)
    if mount and mount.is_projected:
        fix = f"Set `defaultMode: 0755` in {mount.title}."
        return None if _mode(path, mount) & 0o111 else Cause(f'"{path}" in {mount.title} is not executable', fix)
    fix = "Run `chmod +x` on it, or start it through its interpreter, as in `command: [sh, FILE]`."
    return Cause(f'"{path}" is not executable', fix, is_guess=True)


def _mode(path: str, mount: Mount) -> int:
    """Return the permissions of a file that the node projects."""
    name = posixpath.normpath(posixpath.join(mount.spec.get("subPath", ""), posixpath.relpath(path, mount.path)))
    items = [item for _, reference in volume_sources(mount.volume) for item in reference.get("items") or ()]
    modes = [item["mode"] for item in items if item["path"] == name and "mode" in item]
    modes += [part["defaultMode"] for part in mount.volume.values() if isinstance(part, dict) and "defaultMode" in part]
    return int(modes[0]) if modes else DEFAULT_MODE


def _user(settings: Settings) -> str:
    """Name the user, if the spec shows that it is not root."""
    number = settings.security("runAsUser")
    if number:
        return f"user {number}"
    return "a user other than root" if settings.security("runAsNonRoot") else ""
