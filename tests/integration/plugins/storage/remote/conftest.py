import pytest

from tests.support.remote_storage import Node, cleaned_up


@pytest.fixture
def node(tmp_path):
    with cleaned_up(tmp_path):
        yield Node(tmp_path / "node1")
