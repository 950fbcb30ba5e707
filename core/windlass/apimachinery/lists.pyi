from collections.abc import Sequence
from typing import Generic, NotRequired, ReadOnly, TypedDict

from windlass.apimachinery.types import ObjectT_co

# `continue` is a keyword, so this cannot be a class.
ListMeta = TypedDict(
    "ListMeta",
    {
        "continue": ReadOnly[NotRequired[str]],
        "remainingItemCount": ReadOnly[NotRequired[int]],
        "resourceVersion": ReadOnly[str],
    },
)

class ObjectList(TypedDict, Generic[ObjectT_co]):
    apiVersion: ReadOnly[str]
    kind: ReadOnly[str]
    metadata: ReadOnly[ListMeta]
    items: ReadOnly[Sequence[ObjectT_co]]
