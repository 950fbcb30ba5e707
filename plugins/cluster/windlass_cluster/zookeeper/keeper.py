"""The supervised process `zookeeper`: runs the JVM, and checks the ensemble every few seconds.

It exits when the JVM does, so that the supervisor counts and delays the restarts. The JVM never outlives it.
"""

import json
import signal
import subprocess
import sys
import time
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path

from windlass.aio.liveness import HUNG_SECONDS, Silence, beat
from windlass.certificates import read_validity, write_private
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.processes.records import ZOOKEEPER
from windlass.errors import WindlassError
from windlass.files import write_atomically
from windlass.libc import die_with_parent
from windlass.logs import configure_logging, get_logger
from windlass.serving import handover
from windlass_cluster.cluster import Cluster
from windlass_cluster.processes import ProcessTable
from windlass_cluster.zookeeper import jvm
from windlass_cluster.zookeeper.catching_up import CopyLimit, LoneLeader
from windlass_cluster.zookeeper.log_space import reserve_log_space
from windlass_cluster.zookeeper.member_dir import KEY_STORE, MemberDir
from windlass_cluster.zookeeper.membership import reconcile
from windlass_cluster.zookeeper.observation import locked, observe, why_removed
from windlass_cluster.zookeeper.plan import Mode, View, next_roles, next_roster
from windlass_cluster.zookeeper.report import describe_health

CHECK_SECONDS = 10.0
STOP_SECONDS = 10.0
log = get_logger(__name__)


class Keeper:
    """Keeps one member running with current certificates, until it is removed."""

    def __init__(self, member_dir: MemberDir) -> None:
        self._member_dir = member_dir
        self._jvm: subprocess.Popen[bytes] | None = None
        self._silence = Silence()
        self._copy_limit = CopyLimit()
        self._lone_leader = LoneLeader()
        self._no_quorum_since: float | None = None
        self._responses = 0
        self._modes: dict[str, str] = {}

    def run(self) -> None:
        """Return when the member is removed. Raises WindlassError if the JVM exits or hangs."""
        try:
            while not self._member_dir.removed.exists():
                beat()
                self._jvm = self._jvm or self._start()
                with suppress(subprocess.TimeoutExpired):
                    code = self._jvm.wait(CHECK_SECONDS)
                    raise WindlassError(f"the JVM exited with code {code}")
                beat()
                if self._responses and self._silence.measure(self._jvm.pid, self._responses) >= HUNG_SECONDS:
                    raise WindlassError(f"the JVM has not responded for {HUNG_SECONDS:g} s")
                reserve_log_space(self._member_dir.directory)
                try:
                    self._check()
                except (WindlassError, OSError) as error:  # the member must serve on, also with a full disk
                    log.warning("ensemble_not_checked", error=str(error))
        finally:
            self._stop()

    def _start(self) -> subprocess.Popen[bytes]:
        jvm.configure(self._member_dir, self._copy_limit.start(self._member_dir.directory))
        self._responses = 0  # loading a large snapshot is not a hang
        log.info("member_starting", id=self._member_dir.member.id, server=self._member_dir.member.server)
        return subprocess.Popen(  # noqa: S603
            jvm.command(),
            cwd=self._member_dir.directory,
            preexec_fn=die_with_parent,  # noqa: PLW1509
        )

    def _stop(self) -> None:
        if self._jvm is not None:
            self._jvm.terminate()
            with suppress(subprocess.TimeoutExpired):
                self._jvm.wait(STOP_SECONDS)
            self._jvm.kill()
            self._jvm.wait()
            self._jvm = None

    def _check(self) -> None:
        member_dir = self._member_dir
        cluster = Cluster.load(self._member_dir.data_dir)
        own = member_dir.member
        view = observe(member_dir)
        beat()  # each step of a check can wait for a slow member
        if view.modes.get(own.id) is not Mode.UNREACHABLE:
            self._responses += 1
        if cluster is None or member_dir.founding.exists():
            return
        reason = why_removed(member_dir, view, cluster.port)
        if reason:
            write_private(member_dir.removed, reason.encode())
            return
        now = time.monotonic()
        if view.serving:
            self._no_quorum_since = None
        elif self._no_quorum_since is None:
            self._no_quorum_since = now
        if self._copy_limit.raise_if_missed(view, now):
            log.warning("election_timed_out", next_limit_seconds=self._copy_limit.seconds)
            self._stop()
            return
        if self._lone_leader.must_restart(view, own, now):
            log.warning("no_follower_connected")
            self._stop()
            return
        is_stopped = False
        if not member_dir.has_current_certificates:
            is_stopped = self._stop_for_certificates(view, now)
        # Also with outdated certificates: the quorum may be able to spare a member only once a dead one is removed.
        if not is_stopped and view.modes[own.id] is Mode.LEADER and (next_roles(view) or next_roster(view)):
            beat()
            with locked(member_dir) as (administrator, current):
                changed = reconcile(administrator, current)
                log.info("ensemble_reconciled", changed=changed)
        self._record(view)

    def _stop_for_certificates(self, view: View, now: float) -> bool:
        """Stop the JVM if the quorum allows it or waiting cannot help, and return whether it did. `run` restarts it."""
        own = self._member_dir.member
        is_stuck = self._no_quorum_since is not None and now - self._no_quorum_since >= self._copy_limit.seconds
        if is_stuck or view.voters == {own.id} or self._is_about_to_expire():
            self._stop()
            return True
        if not view.serving:  # the leader may have just stopped for the same reason, and the election needs this member
            return False
        with locked(self._member_dir) as (_, current):
            if current.keeps_quorum_without(own):
                self._stop()
                return True
        log.warning("certificates_not_loaded", reason="the quorum needs this member")
        return False

    def _is_about_to_expire(self) -> bool:
        loaded = read_validity(self._member_dir.directory / KEY_STORE)
        return datetime.now(UTC) > loaded.expires - (loaded.expires - loaded.renewal) / 4

    def _record(self, view: View) -> None:
        modes = {member.name: str(view.modes[member.id]) for member in view.roster.members}
        if modes != self._modes:
            log.info("ensemble_changed", members=modes, tolerated_failures=view.tolerated_failures)
            self._modes = modes
        if view.serving:
            self._member_dir.remember(view.roster, self._member_dir.member)
        write_atomically(self._member_dir.files.health, json.dumps(describe_health(view)))


def _stop_control_plane(data_dir: DataDir) -> None:
    """Stop the processes that a removed machine must not run. Its API server would otherwise use the other members."""
    processes = ProcessTable(data_dir.run, data_dir.logs)
    processes.stop("manager", STOP_SECONDS)
    with handover.dismissing(data_dir.api_keeper):
        processes.stop("apiserver", STOP_SECONDS)
    processes.release(ZOOKEEPER)


def main(data_dir: DataDir) -> None:
    """Run until SIGTERM."""
    configure_logging("info")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    member_dir = MemberDir(data_dir)
    try:
        Keeper(member_dir).run()
    except (WindlassError, OSError) as error:
        sys.exit(f"windlass: {error}")
    log.warning("member_removed", reason=member_dir.removed.read_text())
    _stop_control_plane(data_dir)


if __name__ == "__main__":
    main(DataDir(Path(sys.argv[1])))
