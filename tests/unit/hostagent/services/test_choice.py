"""nftables where it may be used, else sockets of the agent's own, and no policies."""

import pytest

from tests.support.privileges import simulate_root
from windlass import NetworkDriverError
from windlass_hostagent.services.choice import choose_policies, choose_proxy, fallbacks, why_not_nftables


@pytest.mark.parametrize(
    ("script", "proxy", "why"),
    [
        ("exit 0", "nftables", ""),
        (
            "echo Operation not permitted >&2; exit 1",
            "userspace",
            "nft does not work on this node: Operation not permitted",
        ),
        (None, "userspace", "nft is not installed"),
    ],
)
def test_the_choice_depends_on_nft(tmp_path, monkeypatch, script, proxy, why):
    monkeypatch.setenv("PATH", str(tmp_path))
    if script is not None:
        nft = tmp_path / "nft"
        nft.write_text(f"#!/bin/sh\n{script}\n")
        nft.chmod(0o755)
    assert (choose_proxy(), why_not_nftables()) == (proxy, why)
    assert choose_policies() == ("none" if why else "nftables")
    simulate_root(monkeypatch)
    reported = fallbacks(proxy="auto", policies="auto")
    assert [why in one.message and "Install the package nftables" in one.message for one in reported] == [True] * bool(
        why
    )
    assert fallbacks(proxy="userspace", policies="none") == []


def test_an_nft_that_hangs_is_an_error(tmp_path, monkeypatch):
    (tmp_path / "nft").write_text("#!/bin/sh\nexec /bin/sleep 600\n")
    (tmp_path / "nft").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr("windlass_hostagent.services.choice.NFT_SECONDS", 0.01)
    with pytest.raises(NetworkDriverError, match="did not finish"):
        choose_proxy()
