"""Plan and carry out `windlass restore`."""

import io
import socket
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, nullcontext, suppress
from dataclasses import dataclass, replace
from pathlib import Path

from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import report, warn
from windlass.cli.local.ready import NotReadyError
from windlass.clock import SystemClock
from windlass.errors import BackupError, CorruptStoreError, WindlassError
from windlass.plugin.interfaces.restore import Restore
from windlass.store.backup import transfer
from windlass.store.interface import Store
from windlass.store.sqlite.file import move_aside
from windlass.store.zookeeper.url import CREDENTIALS_FILE
from windlass_api.services.server_leases import forget_servers
from windlass_cluster.cluster import Cluster
from windlass_cluster.lifecycle.zookeeper import stop_member
from windlass_cluster.processes import ProcessTable
from windlass_cluster.restoring.contents import Objects
from windlass_cluster.restoring.keys import KeyAction, KeyChoice
from windlass_cluster.restoring.present import Present, copy_path, read_present, save_copy
from windlass_cluster.restoring.preview import preview_directory, using_plugins_of
from windlass_cluster.restoring.rules import Rules, load_plugins
from windlass_cluster.restoring.undoing import save_replaced
from windlass_cluster.restoring.wording import describe_plan
from windlass_cluster.rollouts.restoring import preview_plugins, restore_plugins
from windlass_cluster.store.access import StoreAccess
from windlass_cluster.store.keys import check_names, install_keys, set_keys_aside
from windlass_cluster.zookeeper.member_dir import MemberDir


@dataclass(frozen=True, slots=True, kw_only=True)
class Request:
    """The options of the command. `planned` is `recovery` or `drill` for a backup that `plan_recovery` has edited."""

    data_dir: DataDir
    store: str
    config_path: Path | None
    force: bool
    keys_only: bool
    skip_keys: bool
    allow_old_keys: bool
    allow_revoked_access: bool
    allow_old_volumes: bool
    planned: str | None

    def access(self, data_dir: DataDir | None = None) -> StoreAccess:
        """Return the store that is restored into, as a data directory's options name it."""
        return StoreAccess.choose(data_dir or self.data_dir, self.store, self.config_path)


@contextmanager
def open_restore(request: Request, objects: Objects, files: Mapping[str, bytes]) -> Iterator[FileRestore]:
    """Yield the restore of a backup's objects and included files. Raises BackupError."""
    if request.skip_keys:
        files = {}
    check_names(files)
    is_new_machine = bool(files) and not request.data_dir.cluster_file.exists()
    with preview_directory(files, request.store) if is_new_machine else nullcontext() as preview:
        yield FileRestore(request, objects, files, preview)


class FileRestore:
    """One restore. Call `plan`, which changes nothing, and then `apply`. Both raise WindlassError.

    Only a new machine has a `preview`: a temporary data directory with the backup's options and configuration.
    """

    def __init__(self, request: Request, objects: Objects, files: Mapping[str, bytes], preview: DataDir | None) -> None:
        self._request = request
        self._objects = objects
        self._files = files
        self._preview = preview
        self._configured = preview or request.data_dir
        self._rules: Rules | None = None
        self._keys = KeyAction.SKIP
        self._replaced: Mapping[str, bytes] = {}
        self.undo_command = ""
        """Set by `apply`, if it has replaced any objects."""
        self._restore = Restore(
            objects=objects,
            backup=objects.unedited(),
            data_dir=request.data_dir.root,
            is_drill=request.planned == "drill",
            allows_revoked_access=request.allow_revoked_access,
            allows_old_volumes=request.allow_old_volumes,
        )

    @property
    def restores_keys(self) -> bool:
        """Whether the plan gives the cluster the backup's keys."""
        return self._keys in (KeyAction.ADD, KeyAction.REPLACE)

    def plan(self) -> list[str]:
        """Return the lines of the plan."""
        request = self._request
        restore = self._restore
        if self._preview and not request.keys_only:
            preview_plugins(self._preview, restore)
        with using_plugins_of(self._configured):
            access = request.access(self._configured)
            present = self._read_present(access)
            restore.present = present.continuing(restore.backup)
            self._plan_keys(present)
            if request.keys_only:
                return describe_plan(replace(restore, present=None))
            self._check_store(present)
            self._replaced = present.values if present.is_occupied else {}
            self._rules = Rules(load_plugins(access.config), self._objects.saved)
            if request.planned:
                return []
            self._rules.plan(restore, has_machines=True)
        return describe_plan(restore)

    def _read_present(self, access: StoreAccess) -> Present:
        request = self._request
        data_dir = request.data_dir
        if request.planned:
            return Present()
        # The store is opened from the real data directory, unless only the preview has its credentials.
        needs_credentials = CREDENTIALS_FILE in self._files and not data_dir.zookeeper_credentials.exists()
        if not (needs_credentials and access.url.startswith("zookeeper://")):
            access = replace(access, data_dir=data_dir)
        if request.keys_only:
            with suppress(WindlassError):  # an API server with the wrong keys exits, so the store need not be up yet
                return read_present(access, data_dir, force=True)
            return Present()
        target = read_present(access, data_dir, force=request.force)
        cluster = Cluster.load(data_dir)
        if cluster is None or cluster.joined or cluster.store in (access.url, "memory"):
            return target
        try:  # the objects move to another store, so the former one has the present state
            former = read_present(replace(access, url=cluster.store), data_dir, force=True)
        except WindlassError as error:
            self._restore.warnings.append(f"the cluster's former store cannot be read: {error}")
            return target
        if former.continuing(self._restore.backup) is None:
            return target
        return replace(former, is_occupied=target.is_occupied)

    def _plan_keys(self, present: Present) -> None:
        request = self._request
        restore = self._restore
        if not self._files:
            return
        has_other_cluster = bool(present.values) and restore.present is None
        choice = KeyChoice(request.data_dir, self._files, restore.present, has_other_cluster)
        allow_old = request.allow_old_keys or bool(request.planned)
        self._keys = choice.decide(force=request.force, keys_only=request.keys_only, allow_old=allow_old)
        restore.allows_old_keys = request.allow_old_keys
        restore.has_newer_keys = self._keys is KeyAction.KEEP
        if self._keys is KeyAction.KEEP:
            restore.notes.append("keep the present CA and keys, which are not the backup's (see --allow-old-keys)")
        elif self._keys is KeyAction.REPLACE:
            restore.notes.append(f"replace the CA and the keys in {request.data_dir.pki} with the backup's")
        elif request.keys_only or self._preview:
            restore.notes.append("install the backup's keys and options")

    def _check_store(self, present: Present) -> None:
        request = self._request
        if present.is_occupied and not request.force:
            raise BackupError(transfer.NOT_EMPTY)
        if present.missing_copy and not (request.allow_revoked_access and request.allow_old_volumes):
            raise BackupError(
                f"an interrupted restore has left the cluster's state in {present.missing_copy}; repeat it there. "
                "If that file is lost, pass --allow-revoked-access and --allow-old-volumes"
            )
        if present.values and self._restore.present is None:
            self._restore.warnings.append("the store has another cluster, whose objects are all deleted")
        repaired = set(present.unreadable).difference(self._objects.unreadable)
        self._restore.note("replace or delete unreadable objects", sorted(repaired))

    def apply(self) -> None:
        """Write the keys, the plugins' files and the store. It can be repeated after an interruption at any point."""
        request = self._request
        data_dir = request.data_dir
        label = SystemClock().now().strftime("%Y%m%dT%H%M%S.%fZ")
        data_dir.prepare()
        if self._replaced:
            self.undo_command = save_replaced(data_dir, self._replaced, label)
        copy_at = ""
        if self._restore.present and not request.keys_only:
            save_copy(data_dir, self._restore.present)
            copy_at = f"{copy_path(data_dir)} on {socket.gethostname()}"
        self._install_keys(f"replaced-{label}")
        access = request.access()
        if self._rules is not None:
            with using_plugins_of(self._configured):
                for warning in self._rules.load(self._restore):
                    warn(warning)
            self._write_store(access, f"corrupt-{label}", copy_at)
            copy_path(data_dir).unlink(missing_ok=True)
        access.marker.set()

    def _install_keys(self, label: str) -> None:
        request = self._request
        files = self._files
        if self._keys is KeyAction.REPLACE:
            set_keys_aside(request.data_dir, files, request.store, label)
        elif self._keys is KeyAction.KEEP:
            files = {name: content for name, content in files.items() if not name.startswith("pki/")}
        install_keys(request.data_dir, files, request.store)
        if self._preview:
            restore_plugins(request.data_dir, self._objects)

    def _write_store(self, access: StoreAccess, label: str, copy_at: str) -> None:
        force = self._request.force
        file = io.BytesIO(self._objects.to_backup())

        async def work(store: Store) -> None:
            await transfer.restore(store, file, force=force, copy_at=copy_at)
            await forget_servers(store)

        try:
            access.run(work)
        except CorruptStoreError:
            if not force or access.url.partition("://")[0] != "sqlite":
                raise
            database = access.data_dir.database
            moved_database = move_aside(database, label)
            report(f"moved the corrupt {database} to {moved_database}")
            access.run(work)
        except NotReadyError as error:  # ZooKeeper exits if it cannot load its files
            member_dir = MemberDir(access.data_dir)
            if not force or member_dir.peers:
                raise
            warn(str(error))
            stop_member(ProcessTable(access.data_dir.run, access.data_dir.logs))
            moved = member_dir.directory.rename(member_dir.directory.with_suffix(f".{label}"))
            report(f"moved {member_dir.directory}, with which ZooKeeper does not start, to {moved}")
            access.run(work)
