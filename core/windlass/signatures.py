"""Reads the signatures of plugins' functions."""

import inspect
from annotationlib import Format
from collections.abc import Callable
from typing import Any


def signature_of(function: Callable[..., Any]) -> inspect.Signature:
    """Return a signature in which a name that only type checkers import is a ForwardRef, instead of a NameError."""
    return inspect.signature(function, annotation_format=Format.FORWARDREF)
