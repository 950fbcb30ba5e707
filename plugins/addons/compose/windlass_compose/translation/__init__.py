"""Translates the model of a Compose project into manifests. Pure, except for what a `LocalReader` reads.

`project` gives each service a `Draft`, and the other modules each add one aspect to it. `keys` classifies every key of
the specification. The manifests are plain Kubernetes objects. What Kubernetes cannot express is in annotations
(`windlass_compose.markers`), so that they still run there, with less of Compose's meaning.

To support a new key:

1. Mark it as obeyed in `keys.py`, translate it in its aspect's module, and add it to `EVERYTHING` in
   `tests/unit/plugins/addons/compose/test_keys.py`.
2. If it changes a pod's template, apply it only from the latest `Edition` (`inputs.py`) on, by testing `draft.edition`.
   Add an edition if the latest has been released. `selinux.py` shows the warning for a service of an earlier one.
3. Test the earlier edition too, because the recordings of releases cover only their own keys. Run `make docs`.
"""

from windlass_compose.markers import SERVICE_LABEL
from windlass_compose.names import namespace_of
from windlass_compose.translation.inputs import LocalReader, Translation, TranslationError
from windlass_compose.translation.project import translate

__all__ = [
    "SERVICE_LABEL",
    "LocalReader",
    "Translation",
    "TranslationError",
    "namespace_of",
    "translate",
]
