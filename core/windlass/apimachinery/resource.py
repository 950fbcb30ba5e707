"""The name of an API resource. It is apart from `scheme.py`, because clients need nothing else of that."""

from typing import Generic, NamedTuple

from windlass.apimachinery.types import ObjectT_co


class Resource(NamedTuple, Generic[ObjectT_co]):
    """Identifies an API resource. A client builds request paths from it.

    Its objects have the type `Obj`. To give them another, write `Resource[Website]("example.org", "v1", "websites")`.
    """

    group: str
    version: str
    plural: str
    namespaced: bool = True

    @property
    def api_version(self) -> str:
        """`v1` for the core group, `group/version` for the others."""
        return f"{self.group}/{self.version}" if self.group else self.version

    @property
    def qualified(self) -> str:
        """`pods` or `deployments.apps`: how kubectl and error messages name a resource."""
        return f"{self.plural}.{self.group}" if self.group else self.plural
