"""What a container may not do: read-only and full file systems, file permissions, and capabilities. Pure."""

import posixpath
import re

from windlass_diagnosis.causes import files, listening, scripts
from windlass_diagnosis.causes.cause import Cause
from windlass_diagnosis.causes.paths import path_in
from windlass_diagnosis.causes.settings import Mount, Settings
from windlass_diagnosis.causes.wordings import Error, ErrorLine

CAPABILITIES = {
    "CHOWN": ("chown", "ownership"),
    "SETUID, SETGID": ("setuid", "setgid", "setgroups", "set groups", "setresuid", "switching to", "su-exec", "su: "),
    "FOWNER": ("chmod", "change permissions", "changing permissions"),
    "NET_ADMIN": ("rtnetlink", "iptables", "siocs", "ip: ", "tunsetiff"),
    "NET_RAW": ("ping", "raw socket"),
    "SYS_CHROOT": ("chroot",),
    "IPC_LOCK": ("mlock",),
    "SYS_RESOURCE": ("ulimit", "setrlimit"),
    "SYS_TIME": ("set date", "settimeofday", "adjtime"),
    "SYS_ADMIN": ("mount", "unshare", "sethostname"),
}
"""The words in an error that show which capabilities are lacking."""
_DATABASE_FILE = re.compile(r"(?:/[\w.-]{1,60}){1,8}\.(?:db|sqlite3?)\b")
_FORBIDDEN = re.compile(
    r'serviceaccount:([a-z0-9.:-]{1,300})\\?" cannot (\w{1,20}) resource \\?"([a-z0-9./-]{1,99})\\?"'
)


def read_only(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Explain a write to a read-only file system."""
    path = "/tmp" if "temporary directory" in error_line.line else path_in(error_line, settings)  # noqa: S108 - in the container
    mount, written = settings.mount_at(path), f'it writes to "{path}"' if path else "it writes a file"
    if mount and mount.is_projected:
        fix = "Write elsewhere, or mount an `emptyDir` there, and let an init container copy the files into it."
        return Cause(f"{written} in {mount.title}, and files from ConfigMaps and Secrets are always read-only", fix)
    if mount and (mount.spec.get("readOnly") or mount.volume.get("persistentVolumeClaim", {}).get("readOnly")):
        return Cause(
            f"{written}, and {mount.title} is mounted read-only", "Remove `readOnly` from the mount or the volume."
        )
    if path.startswith(("/proc/", "/sys/")) or "sysctl" in error_line.line:
        fix = "Set it in the pod's `securityContext.sysctls`, or on the node."
        return Cause("it changes a kernel setting, which only a privileged container may do", fix)
    if mount is None and settings.security("readOnlyRootFilesystem"):
        parent = posixpath.dirname(path)
        place = f'"{path if parent in ("/", "/var") else parent}"' if path.startswith("/") else "that directory"
        fix = f"Mount an `emptyDir` volume at {place}, or remove `readOnlyRootFilesystem`."
        return Cause(f"{written}, and `readOnlyRootFilesystem` is set", fix)
    return None


def full(error_line: ErrorLine, settings: Settings) -> Cause:
    """Explain a full file system."""
    path = path_in(error_line, settings)
    mount = settings.mount_at(path)
    if mount and (limit := mount.volume.get("emptyDir", {}).get("sizeLimit")):
        return Cause(f"{mount.title} is full at its `sizeLimit` of {limit}", "Raise the limit, or write less.")
    if mount:
        return Cause(f"{mount.title} is full", "Delete files in it, or raise the storage that its claim requests.")
    if path.startswith("/dev/shm") or "shared memory" in error_line.line:  # noqa: S108 - in the container
        return Cause("its /dev/shm holds only 64Mi", "Mount an `emptyDir` with `medium: Memory` at /dev/shm.")
    return Cause("a volume or the node's disk is full", "Free some space, or enlarge the volume.", is_guess=True)


def denied(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Explain `permission denied`."""
    path = path_in(error_line, settings)
    if cause := listening.privileged_port(error_line, settings):
        return cause
    if "database file" in error_line.line and (cause := _database_file(settings)):
        return cause
    mount = settings.mount_at(path)
    if mount and mount.path == path and 'exec: "' in error_line.line and path not in settings.files:
        return files.directory(error_line, settings)
    if path and (cause := scripts.not_executable(path, error_line, settings)):
        return cause
    if mount:
        return _closed_volume(path, mount, settings)
    if settings.security("runAsUser") == 0 or (_drops_capabilities(settings) and not user_of(settings)):
        fix = "Add DAC_OVERRIDE to `securityContext.capabilities.add`, or run it as the owner of the files."
        return Cause("without capabilities, root cannot use the files of other users", fix, is_guess=True)
    target = f'"{path}"' if path else "a file"
    fix = (
        "Mount an `emptyDir` volume where it writes, give the user that directory in the image, or change `runAsUser`."
    )
    because = f"it runs as {user_of(settings) or 'the user of its image'}, who has no access to {target} in the image"
    return Cause(because, fix, is_guess=not (path and user_of(settings)))


def not_permitted(error_line: ErrorLine, settings: Settings) -> Cause:
    """Explain an operation that needs root or a capability."""
    line = error_line.line.lower()
    needed = next((names for names, words in CAPABILITIES.items() if any(word in line for word in words)), "")
    if user_of(settings):
        fix = "Remove that step, or set `runAsUser: 0` for this container."
        if needed in ("CHOWN", "FOWNER"):
            fix += (
                " `fsGroup` gives a user access to volumes without it, and a subdirectory of a volume can be its own."
            )
        return Cause(f"it runs as {user_of(settings)}, and does something that only root may do", fix)
    if needed:
        dropped = ", which `capabilities.drop` removes" if _drops_capabilities(settings) else ""
        fix = f"Set `securityContext.capabilities.add: [{needed}]`."
        return Cause(f"it needs the capability {needed}{dropped}", fix, is_guess=not dropped)
    fix = (
        "Add the capability to `securityContext.capabilities.add`, or set `runAsUser: 0` if the image has another user."
    )
    return Cause("it needs root, or a capability that it lacks", fix, is_guess=True)


def file_mode(error_line: ErrorLine, settings: Settings) -> Cause:
    """Explain a program that rejects the owner or the permissions of its files."""
    mount = settings.mount_at(path_in(error_line, settings))
    if mount and mount.is_projected:
        fix = f"Set `defaultMode: 0400` in {mount.title}, or 0440 with `fsGroup` for a user other than root."
        return Cause(f"it rejects the permissions of a file in {mount.title}", fix)
    fix = (
        "Let it create a subdirectory of the volume, as with PGDATA, and set `runAsUser` to the owner of existing data."
    )
    return Cause("it rejects the owner or the permissions of its data directory", fix)


def api_forbidden(error_line: ErrorLine, _settings: Settings) -> Cause | None:
    """Explain a request that the API server has denied."""
    if not (found := _FORBIDDEN.search(error_line.line)):
        return None
    account, verb, resource = found[1].rpartition(":")[2], found[2], found[3]
    kind = "ClusterRole" if "cluster scope" in error_line.line else "Role"
    fix = f"Allow that in a {kind}, and bind it to the account with a {kind}Binding. Check `serviceAccountName` too."
    return Cause(f'its ServiceAccount "{account}" may not "{verb} {resource}"', fix)


def _database_file(settings: Settings) -> Cause | None:
    """SQLite names neither the file nor the reason, so look for the file in the stack trace and the variables."""
    values = [value.text or "" for value in settings.variables.values() if not value.is_secret]
    texts = [text[:600] for text in (*settings.log[-4:], *values, *settings.arguments)]
    found = next(filter(None, map(_DATABASE_FILE.search, texts)), None)
    if found is None:
        return None
    error_line = ErrorLine(Error.DENIED, found[0], len(found[0]))
    if cause := read_only(error_line, settings):
        return cause
    if user_of(settings):
        return denied(error_line, settings)
    fix = "Mount a volume there, or create the directory first."
    return Cause(f'the directory of its database "{found[0]}" does not exist', fix, is_guess=True)


def _closed_volume(path: str, mount: Mount, settings: Settings) -> Cause:
    user = user_of(settings) or "the user of its image"
    if mount.is_projected:
        mode = scripts.mode_of(path, mount)
        because = f'it runs as {user}, and "{path}" in {mount.title} belongs to root and has the mode {mode:04o}'
        fix = "Set `securityContext.fsGroup` for the pod, or a wider `defaultMode`. A mode without a leading 0 is decimal."
        return Cause(because, fix, is_guess=bool(mode & 0o004))
    because = f'it runs as {user}, who has no access to "{path}" in {mount.title}'
    owner = "Let an init container that runs as root `chown` the directory to that user."
    # fsGroup does not apply, or did not help.
    if "hostPath" in mount.volume or settings.security("fsGroup") is not None:
        return Cause(because, owner, is_guess=not user_of(settings))
    return Cause(because, f"Set `securityContext.fsGroup` for the pod. Or: {owner}", is_guess=not user_of(settings))


def user_of(settings: Settings) -> str:
    """Name the user, if the spec shows that it is not root."""
    if number := settings.security("runAsUser"):
        return f"user {number}"
    return "a user other than root" if settings.security("runAsNonRoot") else ""


def _drops_capabilities(settings: Settings) -> bool:
    return bool((settings.security("capabilities") or {}).get("drop"))
