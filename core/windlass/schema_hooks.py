"""Declares a schema without marshmallow's search for hook methods, which took a tenth of the API server's start."""

from typing import Any

import marshmallow
from marshmallow.schema import SchemaMeta


class InheritingSchema(marshmallow.Schema):
    """A subclass that neither adds nor overrides a hook method shares the table of its base."""

    @classmethod
    def resolve_hooks(cls) -> dict[str, list[Any]]:
        """Return the hook methods by tag. marshmallow calls this once for each class."""
        inherited = cls._hooks
        own = vars(cls)
        adds_hook = any(hasattr(value, "__marshmallow_hook__") for value in own.values())
        overrides_hook = any(name in own for methods in inherited.values() for name, *_ in methods)
        if adds_hook or overrides_hook or len(cls.__bases__) > 1:
            return SchemaMeta.resolve_hooks(cls)
        return inherited
