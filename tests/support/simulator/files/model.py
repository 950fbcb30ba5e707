"""What a local directory would have after some operations, and what the server may have instead. Pure.

A file leaves the state STORED only if it is open, or if its program got an error or no result. `settle` ends every doubt.
"""

import enum
from dataclasses import dataclass, replace
from pathlib import PurePosixPath

WRITES = ("write", "append", "overwrite")
UPLOADING_CALLS = ("close", "fsync")


class State(enum.Enum):
    STORED = "acknowledged"
    OPEN = "changed and still open"
    WAITING = "closed without an upload"
    UNKNOWN = "changed in part"


@dataclass(frozen=True)
class File:
    """A content of None means that the file is absent."""

    content: str | None = None
    state: State = State.STORED
    node: str = ""
    """The node that has the change, unless the file is STORED."""
    others: frozenset = frozenset()
    """The contents that the server may have, because the change may not have reached it."""
    may_be_torn: bool = False
    """A WebDAV server that writes in place cuts off or deletes a file whose upload fails."""
    target: str = ""
    """After a failed rename, the file must be here if it has left its place."""

    @property
    def versions(self):
        return self.others | {self.content}

    def accepts(self, found):
        if self.state in (State.STORED, State.WAITING):
            return found == self.content
        if self.may_be_torn:
            return found is None or any(version and version.startswith(found) for version in self.versions) or not found
        return found in self.versions


def is_within(path, directory):
    return path == directory or path.startswith(f"{directory}/")


def parents_of(path):
    return {str(parent) for parent in PurePosixPath(path).parents} - {"."}


def summary(content):
    return "nothing" if content is None else f"{len(content)} bytes, {content[:12]!r} to {content[-12:]!r}"


class Model:
    def __init__(self):
        self.files = {}
        self.directories = set()
        self.handles = {}
        """The path of each node's open file, or '' if that was removed."""
        self.frozen = set()
        """The paths that no operation may touch until `settle`, because its result could not be predicted."""
        self.has_errors = False

    def file(self, path):
        return self.files.get(path, File())

    def paths(self, directory=""):
        """Return the files that exist in a directory, or in the volume."""
        present = (path for path, file in self.files.items() if file.content is not None)
        return sorted(path for path in present if not directory or is_within(path, directory))

    def unsent(self, node, states=(State.OPEN, State.WAITING, State.UNKNOWN)):
        return sorted(path for path, file in self.files.items() if file.node == node and file.state in states)

    # Results

    def succeed(self, operation):
        node = operation.node
        path = operation.path
        if operation.kind in WRITES:
            self._note_conflict(operation)
            self.files[path] = File(self._content_after(operation))
            self.directories |= parents_of(path)
        elif operation.kind == "open":
            self.handles[node] = path
            self.directories |= parents_of(path)
            self._change_open_file(operation)
        elif operation.kind == "extend" and path:
            self._change_open_file(operation)
        elif operation.kind in UPLOADING_CALLS and path and self.file(path).state is not State.UNKNOWN:
            self.files[path] = File(self.file(path).content)
        elif operation.kind == "mkdir":
            self.directories |= {path, *parents_of(path)}
        elif operation.kind == "rename":
            self._rename(node, path, operation.target)
        elif operation.kind in ("remove", "rmtree"):
            self._note_conflict(operation)
            self._remove(node, path)
        if operation.kind == "close":
            del self.handles[node]

    def fail(self, operation, call):
        """Record an operation that has failed in a system call. `call` is '' if the program has not returned."""
        if operation.kind == "read":
            return
        self.has_errors = True
        if operation.kind == "close":
            del self.handles[operation.node]
        if not operation.path:
            return
        if operation.kind == "rename":
            self._rename_in_part(operation)
        elif operation.kind in ("remove", "rmtree", "mkdir"):
            self.frozen.add(operation.path)
            for path in self.paths(operation.path):
                self._doubt(path, operation.node, {None})
        else:
            self._write_in_part(operation, call)

    def stop_program(self, node):
        """The kernel closes the program's file, and nobody sees the result. It is due like any other."""
        path = self.handles.pop(node, "")
        if self.file(path).state is State.OPEN:
            self.files[path] = replace(self.file(path), state=State.WAITING)

    def lose_power(self, node):
        """A local directory would also lose what was not synced, but would keep the rest."""
        self.handles.pop(node, None)
        for path in self.unsent(node, [State.OPEN]):
            self._doubt(path, node, ())

    def set_aside(self, node):
        """The claim has reported that a node will not upload its files."""
        for path in self.unsent(node):
            self._doubt(path, node, (), may_be_torn=True)

    def settle(self, files, directories):
        """Continue from what the server has."""
        self.files = {path: File(content) for path, content in files.items()}
        if directories is not None:
            self.directories = set(directories)
        elif self.has_errors:
            self.directories = set().union(*map(parents_of, files))
        self.frozen.clear()
        self.has_errors = False

    def _content_after(self, operation):
        before = self.file(operation.path).content or ""
        if operation.kind == "write":
            return operation.data
        if operation.kind == "overwrite":
            return operation.data + before[len(operation.data) :]
        return before + operation.data

    def _is_conflict(self, operation):
        return self.file(operation.path).node not in ("", operation.node)

    def _note_conflict(self, operation):
        """The other node still has its change. If the file were as before again, that node could not notice this one."""
        if self._is_conflict(operation):
            self.frozen.add(operation.path)

    def _change_open_file(self, operation):
        before = self.file(operation.path)
        others = before.versions | ({""} if before.content is None else set())
        self.files[operation.path] = File(self._content_after(operation), State.OPEN, operation.node, others)

    def _rename(self, node, source, target):
        replaced = self.file(target)
        if self.handles.get(node) == target:
            self.handles[node] = ""
        if is_within(self.handles.get(node, ""), source):
            self.handles[node] = target + self.handles[node].removeprefix(source)
        for path in self.paths(source):
            file = self.files.pop(path)
            if None in file.others:  # the server had nothing to rename
                file = replace(
                    file, others=file.others | replaced.versions, may_be_torn=file.may_be_torn or replaced.may_be_torn
                )
            self.files[target + path.removeprefix(source)] = file
        moved = {path for path in self.directories if is_within(path, source)}
        self.directories -= moved
        self.directories |= {target + path.removeprefix(source) for path in moved}

    def _remove(self, node, top):
        for path in self.paths(top):
            del self.files[path]
        self.directories = {path for path in self.directories if not is_within(path, top)}
        if is_within(self.handles.get(node, ""), top):
            self.handles[node] = ""

    def _doubt(self, path, node, versions, **fields):
        file = self.file(path)
        self.files[path] = replace(file, state=State.UNKNOWN, node=node, others=file.others | set(versions), **fields)

    def _write_in_part(self, operation, call):
        path = operation.path
        before = self.file(path)
        content = self._content_after(operation)
        is_due = call in UPLOADING_CALLS and before.state is not State.UNKNOWN and not self._is_conflict(operation)
        if is_due:
            self.files[path] = File(content, State.WAITING, operation.node, before.versions, may_be_torn=True)
            return
        versions = {content}
        if operation.kind == "write" or before.content is None:
            versions.add("")  # the program may have been killed after `open`
        self._doubt(path, operation.node, versions, may_be_torn=bool(call) or before.may_be_torn)
        self.frozen.add(path)

    def _rename_in_part(self, operation):
        self.frozen |= {operation.path, operation.target}
        for path in self.paths(operation.path):
            file = self.file(path)
            target = operation.target + path.removeprefix(operation.path)
            may_be_torn = file.may_be_torn or self.file(target).may_be_torn
            self._doubt(target, operation.node, file.versions | {None}, may_be_torn=may_be_torn)
            self._doubt(path, operation.node, {None}, target=target if file.state is State.STORED else "")

    # Comparisons

    def differences(self, found, states=tuple(State)):
        """Describe what is wrong with the files of the server or of a copy. Only files in `states` are compared."""
        problems = []
        for path in sorted(self.files.keys() | found.keys()):
            file = self.file(path)
            if file.state not in states:
                continue
            is_lost = file.target and path not in found and found.get(file.target) != file.content
            if is_lost or not file.accepts(found.get(path)):
                expected = f"{summary(file.content)} ({file.state.value})"
                problems.append(f"{path}: expected {expected}, found {summary(found.get(path))}")
        return problems
