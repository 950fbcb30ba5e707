"""Manifest formats: the files of other tools, converted to objects. See docs/reference/tool_plugins.md.

The `windlass` command converts files where they are, and sends the objects. The API server converts the files that
reach it unconverted.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Protocol

from windlass.apimachinery.types import Obj

if TYPE_CHECKING:
    from windlass.client.client import Client
    from windlass.client.manifests import ApplySet


@dataclass(frozen=True, slots=True)
class FormatRequest:
    """The files of one command or one HTTP request."""

    files: Mapping[str, bytes]
    """The contents by name, in the order given. Standard input is `<stdin>`, and an HTTP body without parts is ''."""
    namespace: str = ""
    """The namespace that the user requires for all objects, or ''."""
    options: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """The values of each `--option NAME=VALUE`. Every name is one of the format's `options`."""
    is_local: bool = False
    """True in the `windlass` command. Otherwise the format must read no file and no environment variable."""
    is_deletion: bool = False
    """If true, and the result has an `apply_set`, its objects are not used."""
    client: Client | None = None
    """The user's client. None in the API server, for a deletion, and for `--print` without a kubeconfig."""
    may_write: bool = False
    """True if a command is about to apply the objects. Only then may the format upload what they need."""
    report: Callable[[str], None] = lambda _line: None
    """Shows a line of progress to the user of the command."""
    apply_set: ApplySet | None = None
    """The command's options for the ApplySet, for a dry run before an upload.

    Its name is '' unless the user gave one.
    """
    cleanup: ExitStack | None = None
    """If given, the command closes it once it has applied the objects, and before it waits. It can hold a lock."""


@dataclass(frozen=True, slots=True)
class Conversion:
    """The objects that files stand for, in the order in which to apply them."""

    objects: Sequence[Obj]
    warnings: Sequence[str] = ()
    namespace: str = ""
    """The namespace of the ApplySet, and of objects that name none. By default, that of the request."""
    apply_set: str = ""
    """The name of the ApplySet, if the files name their application. Deleting the files then deletes its members."""
    prune_selector: str = ""
    """A label selector. Members of the ApplySet that do not match it are not pruned."""
    origin: Mapping[str, str] = field(default_factory=dict)
    """Identifies a project, which is then rejected if it would overwrite another one's objects. All keys are optional.

    Two projects are the same if their `content` is equal. Otherwise the first of `name`, `repository` and `directory`
    that both have decides. `label` is the `KEY=VALUE` of all its objects, and `selector` is `KEY in (...)` for its
    workloads. If `movable` is `true`, `directory` counts only in a request that deletes data.
    """
    rolls_back_on_failure: bool = False
    """Whether the files ask for what `apply --rollback-on-failure` does."""


class ManifestFormat(Protocol):
    """Converts one type of file. A file with a top-level `apiVersion` and `kind` is never offered to a format."""

    options: Mapping[str, str]
    """The description of each option, by name."""

    def claims(self, name: str, content: bytes) -> bool:
        """Return whether a file has this format. It then also gets the request's files that no format claims."""
        ...

    def files_in(self, directory: Path) -> Sequence[Path]:
        """Return the files that `-f DIRECTORY` stands for, or nothing if the directory is not of this format."""
        ...

    async def convert(self, request: FormatRequest) -> Conversion:
        """Return the objects. It has its own event loop, so it may block. Raise a WindlassError to reject the files."""
        ...
