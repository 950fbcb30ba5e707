"""After `git pull`, an editable installation may have a Python that is too old."""

import ast
import runpy
import sys
from pathlib import Path

import pytest

import windlass


def test_an_older_python_gets_the_cause(monkeypatch):
    ast.parse(Path(windlass.__file__).read_text(), feature_version=(3, 11))
    with monkeypatch.context() as older, pytest.raises(SystemExit, match=r"needs Python 3\.14, but"):  # noqa: PT012
        older.setattr(sys, "version_info", (3, 13, 5))
        runpy.run_path(windlass.__file__)
