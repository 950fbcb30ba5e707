"""The committed table of Go types is that of the reference."""

from pathlib import Path

from tests.reference import go_types, servers


def test_the_table_is_up_to_date():
    assert go_types.generate(Path(servers.api_server())) == go_types.TABLE.read_text()
