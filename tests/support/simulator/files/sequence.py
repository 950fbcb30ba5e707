"""The operations of one seed, and the checks of its claim. Each method blocks, and runs beside those of other seeds."""

import time
from contextlib import suppress
from dataclasses import asdict
from random import Random

from tests.support.simulator.clients import NotYetError, expect, retry
from tests.support.simulator.files.claim import Claim
from tests.support.simulator.files.cluster import CLASSES, NODES
from tests.support.simulator.files.model import Model, State, summary
from tests.support.simulator.files.operations import Generator, Operation
from tests.support.waiting import wait_until

STALE_LOOKUP_ERRORS = ("ENOENT", "EEXIST", "ENOTEMPTY", "ESTALE")
STALE_SECONDS = 15
"""A node's lookups may lag for about three seconds. The rest is for a busy machine."""
REPORT_SECONDS = 15
CATCH_UP_SECONDS = 90
COMMAND_TIMEOUT = "--timeout=9m"
"""Below the limit for any command. It only catches hangs: a busy machine needs minutes for ten moves."""


def within(seconds, check):
    """Call a function until it raises no NotYetError."""
    deadline = time.monotonic() + seconds

    def attempt():
        try:
            check()
        except NotYetError:
            if time.monotonic() > deadline:
                raise
            return False
        return True

    wait_until(attempt, float("inf"), interval=0.5)


class Sequence:
    def __init__(self, cluster, seed, port):
        self.seed = seed
        self.steps = []
        self.claim = Claim(cluster, f"seed-{seed}", port)
        self.model = Model()
        self._cluster = cluster
        self._random = Random()
        self._generator = Generator(self._random, self.model, cluster.server.keeps_empty_directories)
        self._node = NODES[0]
        self._blocked = {}
        self._may_set_aside = set()
        self._awaited_reports = set()

    def note(self, text):
        self.steps.append(f"{time.strftime('%H:%M:%S')} {text}")

    def start(self):
        self.claim.create()
        retry(self.claim.expect_pods)
        retry(self.claim.locate)

    def begin(self, number, episode):
        """Draw from a new stream, so that a difference in one episode's timing changes the next as little as possible."""
        self.note(f"--- episode {number}: {episode}")
        self._random.seed(f"{self.seed}/{number}")

    # Operations

    def operate(self, count, nodes=NODES, *, must_succeed):
        for _ in range(count):
            if self._node not in nodes or self._random.random() < 0.25:
                self._node = self._random.choice(nodes)
            operation = self._generator.draw(self._node)
            if operation is None:
                continue
            self._perform(operation, must_succeed=must_succeed)
            following = self._generator.after_rename(operation) if operation.target else None
            if following:
                self._perform(following, must_succeed=must_succeed)

    def keep_file_open(self, node):
        """Usually leave a change in a node's cache, for the fault that follows."""
        operation = self._generator.draw(node, ("open", "extend"))
        if operation and self._random.random() < 0.8:
            self._perform(operation, must_succeed=True)

    def write_newer_data(self, node, other, share):
        """Change a share of the files that the other node has not uploaded."""
        for path in self.model.unsent(other):
            is_open = self.model.handles.get(other) == path
            if not is_open and path not in self.model.frozen and self._random.random() < share:
                self._may_set_aside |= {node, other}
                self._perform(self._generator.conflict(node, path), must_succeed=False)

    def _perform(self, operation, *, must_succeed):
        response = self.claim.call(**asdict(operation))
        deadline = time.monotonic() + STALE_SECONDS
        while must_succeed and response.get("error") in STALE_LOOKUP_ERRORS and time.monotonic() < deadline:
            time.sleep(0.5)
            response = self.claim.call(**asdict(operation))
        if must_succeed:
            self._check_readers(operation, response.get("reads", ()))
        self._record(operation, response)
        if must_succeed and not self._is_empty_directory_in_the_way(operation, response):
            assert "value" in response, f"{operation} has failed without a fault: {response}"
        problems = self.model.differences(self.claim.files(), [State.STORED, State.OPEN])
        assert not problems, f"the server lacks what was acknowledged: {problems}"

    def _check_readers(self, rename, reads):
        """The readers of a file that is replaced get a whole version. The node may not know yet that it was deleted."""
        old = self.model.file(rename.target).content
        expected = {old, self.model.file(rename.path).content}
        if old is None:
            expected.add("error ENOENT")
        wrong = [summary(content) for content in reads if content not in expected]
        assert not wrong, f"during {rename}, its readers got {wrong}"

    def _is_empty_directory_in_the_way(self, operation, response):
        """The model does not know the empty directories of SeaweedFS."""
        is_rejected = operation.kind == "rename" and response.get("error") == "ENOTEMPTY"
        return is_rejected and not self.claim.storage.keeps_empty_directories

    def _record(self, operation, response):
        if "value" not in response:
            self.note(f"{operation}: {response or 'no result'}")
            self.model.fail(operation, response.get("call", ""))
            return
        self.note(str(operation))
        self.model.succeed(operation)
        if operation.kind == "read":
            expected = self.model.file(operation.path).content
            is_current = response["value"] == expected
            assert is_current, f"{operation} has returned {summary(response['value'])} instead of {summary(expected)}"

    def start_operation(self, node):
        """Start an operation that a hanging server may block. Until it returns, it may have happened in part."""
        operation = self._generator.draw(node)
        if operation:
            self.note(f"{operation}: started")
            self._blocked[node] = (operation, self.claim.send(**asdict(operation)))
            self.model.frozen |= {operation.path, operation.target} - {""}

    def finish_operations(self):
        while self._blocked:
            _, (operation, connection) = self._blocked.popitem()
            self._record(operation, self.claim.receive(connection))

    def lose_power(self, node):
        self.note(f"{node} loses power")
        if node in self._blocked:
            operation, connection = self._blocked.pop(node)
            self._record(operation, self.claim.receive_what_arrived(connection))
        self.model.lose_power(node)
        self._may_set_aside.add(node)
        if self.model.unsent(node):
            self._awaited_reports.add(node)

    # Commands

    def back_up(self):
        """Return the files of the backup, or None if the command fails."""
        before = self.claim.backups()
        error = self._cluster.attempt("volumes", "backup", self.claim.name, COMMAND_TIMEOUT)
        self.note(f"volumes backup: {error or 'succeeded'}")
        if error:
            return None
        backups = self.claim.backups()
        (name,) = backups.keys() - before.keys()
        return self.claim.backed_up_files(backups[name])

    def move(self):
        """Return the files of the new volume, or None if the command fails."""
        target = self._random.choice(CLASSES[1:])
        error = self._cluster.attempt("volumes", "move", self.claim.name, f"--storage-class={target}", COMMAND_TIMEOUT)
        self.note(f"volumes move to {target}: {error or 'succeeded'}")
        assert "and continues" not in error, "the move has not ended, so it is unknown which volume the claim has"
        retry(self.claim.locate)
        return None if error else self.claim.files()

    # Checks

    def check_copy(self, files, command, earlier=None):
        """`earlier` is the model without the operations that ran during the copy. Either version of a file is right."""
        problems = self.model.differences(files)
        if earlier:
            wrong_too = {problem.partition(": ")[0] for problem in earlier.differences(files)}
            problems = [problem for problem in problems if problem.partition(": ")[0] in wrong_too]
        assert not problems, f"{command} has succeeded without everything: {problems}"

    def check_drained(self, node):
        self.model.stop_program(node)
        due = self.model.unsent(node, [State.WAITING])
        files = self.claim.files()
        missing = [path for path in due if files.get(path) != self.model.file(path).content]
        assert not missing, f"drain has succeeded although the server lacks {missing}"

    def check_reported(self):
        def check():
            reports = self.claim.reports()
            files = self.claim.files()
            for node in set(NODES) - reports.keys():
                for path in self.model.unsent(node, [State.WAITING]):
                    is_stored = files.get(path) == self.model.file(path).content
                    expect(is_stored, f"the server lacks {path} of {node}, and the claim reports only {reports}")

        within(REPORT_SECONDS, check)

    def settle(self):
        """With all faults over, wait until nothing is unsent, and compare the server and both pods with the model."""
        self._await_reports()
        within(CATCH_UP_SECONDS, self._expect_pods)
        self._close_files()
        within(CATCH_UP_SECONDS, self._expect_caught_up)
        within(STALE_SECONDS, self._expect_pods_agree)
        directories = self.claim.directories()
        if directories is not None and not self.model.has_errors and self._cluster.server.keeps_empty_directories:
            assert directories == self.model.directories, f"the server has the directories {sorted(directories)}"
        files = self.claim.files()
        self.check_copy(files, "the recovery")
        self.model.settle(files, directories)
        self._may_set_aside.clear()

    def _await_reports(self):
        """Give a node that has returned the time to report or upload its cache. It may also have lost it."""
        if self._awaited_reports:
            within(CATCH_UP_SECONDS, self._expect_pods)
            with suppress(NotYetError):
                within(REPORT_SECONDS, lambda: expect(self._awaited_reports <= self.claim.reports().keys(), ""))
        self._awaited_reports.clear()

    def _expect_pods(self):
        try:
            self.claim.expect_pods()
        except NotYetError as error:
            raise NotYetError(f"{error}; the claim reports {self.claim.reports()}") from None

    def _close_files(self):
        for node, path in list(self.model.handles.items()):
            operation = Operation(node, "close", path)
            response = self.claim.call(**asdict(operation))
            if response.get("error") == "EBADF":
                self.note(f"{node}: the program has exited with {path!r} open")
                self.model.stop_program(node)
            else:
                self._record(operation, response)

    def _expect_caught_up(self):
        self._discard_set_aside()
        reports = self.claim.reports()
        problems = self.model.differences(self.claim.files(), [State.STORED])
        assert not problems, f"acknowledged data was replaced: {problems}"
        expect(not reports, f"the claim still reports {reports}")
        problems = self.model.differences(self.claim.files())
        expect(not problems, f"the claim reports nothing, but the server differs: {problems}")

    def _discard_set_aside(self):
        for node, directories in self.claim.set_aside().items():
            machine = self._cluster.world.machines[node]
            remaining = [path for path in directories if machine.file(path).exists()]
            if not remaining:
                continue
            self.note(f"{node} reports: {self.claim.reports().get(node)}")
            assert node in self._may_set_aside, f"{node} has set files aside without a power failure or a conflict"
            if self._random.random() < 0.3:
                assert self.back_up() is None, "a backup has succeeded while the claim reports files"
            self.model.set_aside(node)
            machine.run("rm", "-r", *remaining)

    def _expect_pods_agree(self):
        """This also waits for a file that a node has not yet reported, since its pod sees that version."""
        files = self.claim.files()
        for node in NODES:
            response = self.claim.call(node, kind="read_all")
            expect("value" in response, f"the pod on {node} cannot read the volume: {response}")
            different = sorted({path for path, _ in response["value"].items() ^ files.items()})
            expect(not different, f"the pod on {node} and the server differ in {different}")
