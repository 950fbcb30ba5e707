"""Which of several listeners the API server reports as its own."""

from pathlib import Path

import pytest

from windlass.apiserver.options import ServerOptions
from windlass.errors import ConfigError


@pytest.mark.parametrize(
    ("bind", "advertised", "expected"),
    [
        (("127.0.0.1:6443",), "", ("127.0.0.1", 6443)),
        (("127.0.0.1:6443", "10.0.0.1:7443", "10.0.0.2:6443"), "", ("10.0.0.1", 7443)),
        (("localhost:1", "[::1]:2", "[fd00::1]:3"), "", ("[fd00::1]", 3)),
        (("10.0.0.1:1", "[fd00::1]:2"), "fd00::1", ("[fd00::1]", 2)),
    ],
)
def test_primary_listener(bind, advertised, expected):
    assert ServerOptions(Path(), "memory", bind, advertise_address=advertised).primary_listener() == expected


@pytest.mark.parametrize("address", ["6443", "localhost", "localhost:https", "[::1]", "localhost:65536"])
def test_malformed_address_is_rejected(address):
    with pytest.raises(ConfigError, match="expected HOST:PORT"):
        ServerOptions(Path(), "memory", ("127.0.0.1:6443", address)).primary_listener()
