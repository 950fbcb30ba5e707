"""Conflicts between a file and other field managers.

Server-side apply gives a field to whoever changed it last, so a file would conflict with every `windlass scale` or edit
in the dashboard made since. The user who applies the file expects it to win over those. Any other manager stays a
conflict: a controller would change the field back, and scripts rely on the 409 to protect changes made with kubectl.
"""

import re
from collections.abc import Iterator

from windlass.errors import ApiError, FieldError
from windlass.wording import shortened
from windlass_api.manifests.applyset import RECORDS

CAUSE = "FieldManagerConflict"
EDITORS = {
    "windlass-dashboard": "the dashboard",
    "windlass-cordon": "`windlass cordon`",
    "windlass-create": "`windlass create`",
    "windlass-rollout": "`windlass rollout`",
    "windlass-scale": "`windlass scale`",
}
"""The field managers of changes that a person has made with Windlass."""
MAX_LISTED = 5
_OWNER = re.compile(r'conflict with "(?P<name>.*?)"(?P<scale> with subresource "scale")?.*?(?P<update> using \S+)?')


def takeover_warnings(error: ApiError, *, overrides_edits: bool) -> list[str] | None:
    """Return a warning per editor if the file wins a conflict, otherwise None. Its ApplySet's labels always win."""
    by_owner = _by_owner(error)
    causes = error.details.causes
    edits = {owner.string for owner, _ in by_owner if overrides_edits and owner["update"] and owner["name"] in EDITORS}
    if not causes or not all(_is_of_record(cause) or cause.message in edits for cause in causes):
        return None
    return [f"the file replaces what {EDITORS[owner['name']]} had set: {fields}" for owner, fields in by_owner]


def conflict_hints(error: ApiError) -> Iterator[str]:
    """Yield the hints for a 409."""
    for owner, fields in _by_owner(error):
        name = owner["name"]
        editor = EDITORS.get(name) or ("kubectl" if name.partition("-")[0] == "kubectl" else "")
        if owner["scale"] and not editor:
            yield f"an autoscaler sets {fields}; remove `replicas` from the file, or delete the autoscaler"
        else:
            manager = editor or name
            yield f"{manager} has set {fields}; remove that from the file, or overwrite it with --force-conflicts"
    if "the object has been modified" in error.message:
        yield "the object has changed since it was exported; remove `metadata.resourceVersion` to apply it anyway"


def _by_owner(error: ApiError) -> list[tuple[re.Match[str], str]]:
    """Return each conflicting field manager, as a match of `_OWNER`, with its fields formatted for a message."""
    causes: dict[str, list[FieldError]] = {}
    for cause in error.details.causes:
        if cause.reason == CAUSE and not _is_of_record(cause):
            causes.setdefault(cause.message, []).append(cause)
    owners = []
    for message, found in causes.items():
        owner = _OWNER.fullmatch(message)
        if owner:
            owners.append((owner, shortened([cause.field.removeprefix(".") for cause in found], MAX_LISTED)))
    return owners


def _is_of_record(cause: FieldError) -> bool:
    return cause.reason == CAUSE and cause.field.removeprefix(".metadata.labels.") in RECORDS
