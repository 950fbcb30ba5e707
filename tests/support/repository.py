"""The checkout, and what the project that is installed from it declares."""

from importlib import metadata
from pathlib import Path

ROOT = Path(__file__).parents[2]


def declared_dependencies():
    """Return the requirements of the whole, which setup.py collects from the parts."""
    return [line for line in metadata.requires("windlass") if "extra ==" not in line]
