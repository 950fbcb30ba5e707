"""Draws file operations that would succeed in a local directory, and whose result the model can predict. Pure."""

from dataclasses import dataclass

from tests.support.simulator.files.model import WRITES, State, is_within

FILE_NAMES = ("a", "b", "c d", "é")
DIRECTORY_NAMES = ("draft", "final", "old")
"""There are few names, so that they are used again after a rename or a removal."""
SIZES = (16, 16, 16, 5000, 200_000)
"""A change that keeps a file's size, within one second, is the hardest to notice."""
MAX_DEPTH = 2
WEIGHTS = {
    "write": 6,
    "append": 3,
    "overwrite": 2,
    "read": 2,
    "rename file": 2,
    "rename over file": 3,
    "rename directory": 4,
    "remove": 2,
    "rmtree": 1,
    "mkdir": 1,
    "open": 2,
    "extend": 2,
    "fsync": 2,
    "close": 1,
}


@dataclass(frozen=True)
class Operation:
    """`write` truncates a file, `overwrite` replaces its start, and `open` appends to it and keeps it open.

    While `rename` replaces a file, other threads of the pod read it.
    """

    node: str
    kind: str
    path: str
    target: str = ""
    data: str = ""

    def __str__(self):
        target = f" to {self.target!r}" if self.target else ""
        data = f" with {len(self.data)} bytes of {self.data[:4]!r}" if self.data else ""
        return f"{self.node}: {self.kind} {self.path!r}{target}{data}"


class Generator:
    def __init__(self, random, model, keeps_empty_directories):
        self.random = random
        self._model = model
        self._keeps_empty_directories = keeps_empty_directories
        self._writes = 0

    def draw(self, node, kinds=tuple(WEIGHTS)):
        """Return an operation of one of these kinds, or None if none is possible."""
        possible = {kind: self._arguments(node, kind) for kind in kinds}
        kinds = [kind for kind in kinds if possible[kind]]
        if not kinds:
            return None
        (kind,) = self.random.choices(kinds, [WEIGHTS[kind] for kind in kinds])
        return self._build(node, kind.split()[0], *self.random.choice(possible[kind]))

    def after_rename(self, rename):
        """Return a write into a directory that was just renamed, as after a checkpoint, or None."""
        paths = [path for path in self._model.paths(rename.target) if self._is_closed(rename.node, path)]
        if not paths or paths == [rename.target]:
            return None
        return self._build(rename.node, self.random.choice(WRITES), self.random.choice(paths))

    def conflict(self, node, path):
        """Return a newer change of a file that another node has not uploaded."""
        file = self._model.file(path)
        is_on_server = None not in file.versions and not file.may_be_torn
        return self._build(node, self.random.choice(["write", "write", "remove"] if is_on_server else ["write"]), path)

    def _build(self, node, kind, path, target=""):
        data = ""
        if kind in (*WRITES, "open", "extend"):
            self._writes += 1
            data = f"{self._writes:03};" * (self.random.choice(SIZES) // 4)
        return Operation(node, kind, path, target, data)

    def _arguments(self, node, kind):
        model = self._model
        if kind in ("extend", "fsync", "close"):
            return self._handle_arguments(node, kind)
        files = [path for path in model.paths() if self._is_free(node, path)]
        closed = [path for path in files if self._is_closed(node, path)]
        directories = [path for path in self._directories() if self._is_free(node, path)]
        if kind == "rename file":
            targets = self._places(node, self._directories(), FILE_NAMES)
            return [(source, target) for source in files for target in targets if source != target]
        if kind == "rename over file":
            return [(source, target) for source in files for target in files if source != target]
        if kind == "rename directory":
            targets = [path for path in self._new_directories(node) if "/" not in path]
            sources = [path for path in directories if model.paths(path)] or directories
            return [(source, target) for source in sources for target in targets]
        places = self._places(node, sorted({*DIRECTORY_NAMES, *self._directories()}), FILE_NAMES)
        stored = [path for path in places if model.file(path).state is State.STORED]
        paths = {
            "write": [path for path in places if self._is_closed(node, path)],
            "append": closed,
            "overwrite": closed,
            "read": files,
            "remove": files,
            "rmtree": directories,
            "mkdir": self._new_directories(node),
            "open": [] if node in model.handles else stored,
        }[kind]
        return [(path,) for path in paths]

    def _handle_arguments(self, node, kind):
        path = self._model.handles.get(node)
        if path is None:
            return []
        has_failed = self._model.file(path).state in (State.WAITING, State.UNKNOWN)
        return [] if has_failed and kind != "close" else [(path,)]

    def _directories(self):
        """Return those that every node sees."""
        model = self._model
        if self._keeps_empty_directories and not model.has_errors:
            return sorted(model.directories)
        # Otherwise only a directory with files is certain.
        states = set(State) - {State.UNKNOWN} if self._keeps_empty_directories else {State.STORED}
        stored = [path for path in model.paths() if model.file(path).state in states]
        return sorted(top for top in model.directories if any(is_within(path, top) for path in stored))

    def _new_directories(self, node):
        parents = [path for path in self._directories() if path.count("/") + 1 < MAX_DEPTH]
        places = self._places(node, parents, DIRECTORY_NAMES)
        return [path for path in places if path not in self._model.directories and not self._model.paths(path)]

    def _places(self, node, directories, names):
        paths = [*names, *(f"{directory}/{name}" for directory in directories for name in names)]
        return [path for path in paths if self._is_free(node, path)]

    def _is_closed(self, node, path):
        return self._is_free(node, path) and self._model.handles.get(node) != path

    def _is_free(self, node, path):
        """There are no locks between nodes, so a node leaves alone what the other has open or has not uploaded."""
        model = self._model
        taken = set(model.frozen)
        taken |= {name for name, file in model.files.items() if file.state is State.UNKNOWN}
        taken |= {name for name, file in model.files.items() if file.node not in ("", node)}
        taken |= {name for other, name in model.handles.items() if other != node and name}
        return not any(is_within(path, name) or is_within(name, path) for name in taken)
