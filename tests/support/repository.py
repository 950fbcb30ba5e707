"""The checkout, and what the project that is installed from it declares."""

from importlib import metadata
from pathlib import Path

from windlass.version import OWN_DISTRIBUTION

ROOT = Path(__file__).parents[2]


def declared_dependencies():
    """Return the requirements of the whole, which setup.py collects from the parts."""
    return [line for line in metadata.requires(OWN_DISTRIBUTION) if "extra ==" not in line]
