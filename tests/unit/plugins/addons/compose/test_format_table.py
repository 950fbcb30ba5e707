"""`windlass apply` loads only the built-in plugins that pyproject.toml lists as having a format."""

from importlib import metadata

from windlass.cli.submission import BUILT_IN_FORMATS
from windlass.version import OWN_DISTRIBUTION


def test_the_table_lists_every_built_in_plugin_with_a_format():
    own = metadata.distribution(OWN_DISTRIBUTION).entry_points
    plugins = own.select(group="windlass")
    expected = {(entry.name, entry.value) for entry in plugins if hasattr(entry.load(), "register_manifest_formats")}
    assert {(entry.name, entry.value) for entry in own.select(group=BUILT_IN_FORMATS)} == expected
