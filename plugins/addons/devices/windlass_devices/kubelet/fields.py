"""Short declarations of protobuf fields."""

from typing import Any

import proto


def text(number: int) -> proto.Field:
    """Declare a string."""
    return proto.Field(proto.STRING, number=number)


def flag(number: int) -> proto.Field:
    """Declare a boolean."""
    return proto.Field(proto.BOOL, number=number)


def repeated(kind: Any, number: int) -> proto.RepeatedField:
    """Declare a list of messages or of scalars."""
    return proto.RepeatedField(kind, number=number)


def by_name(kind: Any, number: int) -> proto.MapField:
    """Declare a map with strings as keys."""
    return proto.MapField(proto.STRING, kind, number=number)
