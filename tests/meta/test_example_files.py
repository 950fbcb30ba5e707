"""Users who install a wheel copy or download the examples without the rest of the repository."""

from tests.support.repository import ROOT
from windlass_cluster.commands.hello import MANIFEST


def test_the_hello_example_is_a_copy_of_the_manifest_that_the_command_applies():
    example = ROOT / "examples/hello/hello.yaml"
    assert not example.is_symlink()
    assert example.read_bytes() == MANIFEST.read_bytes()
