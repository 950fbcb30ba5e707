"""nftables where it may be used, else sockets of the agent's own, and no policies."""

import pytest

from tests.support.privileges import simulate_root
from windlass import NetworkDriverError
from windlass_hostagent.services.choice import DriverChoice


@pytest.fixture
def install_nft(tmp_path, monkeypatch):
    def install(script):
        (tmp_path / "nft").write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / "nft").chmod(0o755)

    simulate_root(monkeypatch)
    monkeypatch.setenv("PATH", str(tmp_path))
    return install


class Rejected:
    def try_rules(self):
        return "the kernel lacks nft_fib_inet"


@pytest.mark.parametrize(
    ("script", "why"),
    [
        ("echo Operation not permitted >&2; exit 1", "nft does not work on this node (Operation not permitted)"),
        (None, "nft is not installed. Install the package nftables"),
    ],
)
def test_without_nft_both_drivers_fall_back(install_nft, script, why):
    if script is not None:
        install_nft(script)
    choice = DriverChoice()
    assert (choice.proxy(str), choice.policies(str)) == ("userspace", "none")
    (reported,) = choice.degradations()
    assert reported.message.startswith("NetworkPolicies are not enforced and Services use the slower")
    assert why in reported.message


def test_each_driver_is_chosen_by_its_own_rules(install_nft):
    install_nft("exit 0")
    choice = DriverChoice()
    assert (choice.policies(str), choice.degradations()) == ("nftables", [])
    assert choice.proxy(lambda name: Rejected() if name == "nftables" else name) == "userspace"
    (reported,) = choice.degradations()
    assert reported.message.startswith("Services use the slower userspace proxy")
    assert "nft_fib_inet" in reported.message


@pytest.mark.usefixtures("install_nft")
def test_an_explicit_choice_is_no_degraded_state():
    assert DriverChoice().degradations() == []


def test_an_nft_that_hangs_is_an_error(install_nft, monkeypatch):
    install_nft("exec /bin/sleep 600")
    monkeypatch.setattr("windlass_hostlib.nft_support.NFT_SECONDS", 0.01)
    with pytest.raises(NetworkDriverError, match="did not finish"):
        DriverChoice().proxy(str)
