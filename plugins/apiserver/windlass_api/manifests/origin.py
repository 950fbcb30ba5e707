"""Where the files of a project come from. A set's name cannot show it, because folders and their names repeat."""

from dataclasses import dataclass, field

import orjson

from windlass.apimachinery.selectors import LabelSelector, parse_label_selector
from windlass.apimachinery.types import Obj
from windlass.errors import BadRequestError
from windlass.objects import labels_of
from windlass_api.manifests.applyset import ORIGIN, short_hash

PROOFS = ("content", "name", "repository", "directory")
"""The properties that identify a project, in the order of precedence."""
_UNKNOWN = "0"


@dataclass(frozen=True, slots=True)
class Origin:
    """A `Conversion.origin`. `record` has a hash for each of `PROOFS`, and is '' for ordinary manifests."""

    record: str = ""
    label: str = ""
    project: str = ""
    selector: LabelSelector = field(default_factory=lambda: parse_label_selector(""))
    ignores_directory: bool = False

    @classmethod
    def parse(cls, text: str, *, deletes_data: bool = False) -> Origin:
        """Return the origin of a JSON object of strings. Raises 400."""
        try:
            given = orjson.loads(text or "{}")
        except orjson.JSONDecodeError:
            given = None
        if not isinstance(given, dict) or not all(isinstance(value, str) for value in given.values()):
            raise BadRequestError("origin: expected a JSON object whose values are strings")
        if not given:
            return cls()
        record = ".".join(short_hash(given[key], length=10) if given.get(key) else _UNKNOWN for key in PROOFS)
        label, _, project = given.get("label", "").partition("=")
        ignores_directory = given.get("movable") == "true" and not deletes_data
        return cls(record, label, project, parse_label_selector(given.get("selector", "")), ignores_directory)

    @property
    def services(self) -> set[str]:
        """The values that the selector lists."""
        return {value for requirement in self.selector.requirements for value in requirement.values}

    def other_project(self, obj: Obj) -> str:
        """Return the name in an object's project label if it is another one, otherwise ''."""
        project = labels_of(obj).get(self.label, "")
        return "" if project == self.project else project

    def is_elsewhere(self, obj: Obj) -> bool:
        """Return whether an object was applied from another place.

        Equal content is the same project anywhere. Otherwise the first proof that both origins have decides.
        """
        proofs = zip(PROOFS, self.record.split("."), labels_of(obj).get(ORIGIN, "").split("."), strict=False)
        equal = {key: ours == theirs for key, ours, theirs in proofs if not {ours, theirs} & {"", _UNKNOWN}}
        if self.ignores_directory:
            equal.pop("directory", None)
        if equal.pop("content", False):
            return False
        is_same_place = next(iter(equal.values()), True)
        return not is_same_place
