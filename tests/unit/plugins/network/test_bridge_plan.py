"""Names, addresses and reservations of the bridge network."""

import ipaddress
import subprocess
import sys

import pytest
from hypothesis import given
from hypothesis import strategies as st
from marshmallow import ValidationError

from windlass.errors import NetworkDriverError
from windlass_hostlib.hostnet.ipam import FileIpam, choose_address
from windlass_hostlib.hostnet.ranges import check_ranges
from windlass_network.bridge.peers_plan import choose_mtu, overlay_interface, plan_overlay
from windlass_network.bridge.plan import MAX_INTERFACE_NAME, host_interface, mac_address, plan_node
from windlass_network.bridge.plugin import BridgeSchema

RANGE = ipaddress.ip_network("10.0.0.0/29")


@given(st.text(min_size=1))
def test_interface_names_fit_the_kernel_and_repeat(sandbox_id):
    name = host_interface(sandbox_id)
    assert len(name) <= MAX_INTERFACE_NAME
    assert name == host_interface(sandbox_id)


def test_macs_are_local_unicast():
    assert int(mac_address("x")[:2], 16) & 3 == 2


def test_addresses_wrap_around_and_skip_gateway_and_broadcast():
    taken = []
    while (chosen := choose_address(RANGE, taken, taken[-1] if taken else "")) is not None:
        taken.append(chosen)
    assert taken == [f"10.0.0.{n}" for n in range(2, 7)]


def test_a_freed_address_comes_last():
    assert choose_address(RANGE, {"10.0.0.2"}, "10.0.0.3") == "10.0.0.4"
    assert choose_address(RANGE, {f"10.0.0.{n}" for n in (2, 4, 5, 6)}, "10.0.0.3") == "10.0.0.3"


@pytest.mark.parametrize("text", ["10.0.0.0/31", "nonsense"])
def test_impossible_ranges_are_rejected(text):
    with pytest.raises(ValueError):
        plan_node("wl0", [text])


def test_reservations_survive_and_are_released(tmp_path):
    first = FileIpam(tmp_path, RANGE)
    address = first.reserve("a")
    second = FileIpam(tmp_path, RANGE)
    assert second.reserve("a") == address
    assert second.reserve("b") != address
    assert second.release_all_but({"b"}) == ["a"]
    assert first.find("a") is None
    first.release("never")


def test_an_address_that_is_freed_during_a_scan_is_free(tmp_path):
    ipam = FileIpam(tmp_path, RANGE)
    address = ipam.reserve("a")
    next(tmp_path.iterdir()).joinpath("10.0.0.5").symlink_to("gone")  # listed, and not there any more
    assert ipam.reservations() == {address: "a"}


def test_an_address_that_another_process_has_reused_is_not_released_by_its_former_owner(tmp_path):
    first = FileIpam(tmp_path, RANGE)
    second = FileIpam(tmp_path, RANGE)
    addresses = [first.reserve(str(number)) for number in range(5)]
    second.release("0")
    assert second.reserve("new") == addresses[0]
    first.release("0")
    assert first.reservations()[addresses[0]] == "new"


def test_a_full_range_names_itself(tmp_path):
    ipam = FileIpam(tmp_path, RANGE)
    for number in range(5):
        ipam.reserve(str(number))
    with pytest.raises(NetworkDriverError, match=r"10\.0\.0\.0/29: 5 in use"):
        ipam.reserve("more")


RESERVE = """
import ipaddress, pathlib, sys
from windlass_hostlib.hostnet.ipam import FileIpam
ipam = FileIpam(pathlib.Path(sys.argv[1]), ipaddress.ip_network("10.0.0.0/24"))
for number in range(40):
    name = f"{sys.argv[2]}-{number}"
    print(name, ipam.reserve(name), flush=True)
"""


def test_killed_processes_never_reserve_an_address_twice(tmp_path):
    """Several at once, each killed somewhere; what they had and nobody uses comes back."""
    command = [sys.executable, "-c", RESERVE, str(tmp_path)]
    running = [subprocess.Popen([*command, str(n)], stdout=subprocess.PIPE, text=True) for n in range(4)]
    told = []
    for number, process in enumerate(running):
        told += [process.stdout.readline().split() for _ in range(3 + number)]
        process.kill()
    told += [line.split() for process in running for line in process.communicate()[0].splitlines() if " 10." in line]
    used = dict(told)
    assert len(set(used.values())) == len(used) >= 18
    ipam = FileIpam(tmp_path, ipaddress.ip_network("10.0.0.0/24"))
    held = ipam.reservations()
    assert len(set(held.values())) == len(held)
    assert used.items() <= {owner: address for address, owner in held.items()}.items()
    ipam.release_all_but({"0-0"})
    assert ipam.reservations() == {used["0-0"]: "0-0"}


def test_a_name_that_is_too_long_is_rejected_with_its_limit():
    with pytest.raises(ValidationError, match="at most 15 characters"):
        BridgeSchema().load({"bridge": "wl" * 8})


def test_long_names_that_begin_alike_lead_to_different_interfaces():
    names = {overlay_interface(bridge) for bridge in ("wl0", "wlcluster000001", "wlcluster000002")}
    assert len(names) == 3
    assert max(map(len, names)) <= MAX_INTERFACE_NAME


@pytest.mark.parametrize(
    ("node_ip", "services", "why"),
    [
        ("192.0.2.1", "10.244.128.0/17", "pod range 10.244.0.0/16 overlaps service range 10.244.128.0/17"),
        ("10.244.3.3", "10.96.0.0/12", "own address 10.244.3.3 lies in pod range"),
        ("10.96.3.3", "10.96.0.0/12", "own address 10.96.3.3 lies in service range"),
    ],
)
def test_overlapping_ranges_are_rejected_by_name(node_ip, services, why):
    with pytest.raises(ValueError, match=why):
        check_ranges(node_ip, ["10.244.0.0/24", "10.244.0.0/16"], [services])
    check_ranges("192.0.2.1", ["10.244.0.0/16", "fd00::/48"], ["10.96.0.0/12", "fd01::/108"])


def test_an_mtu_that_is_too_large_names_the_maximum():
    overlay = plan_overlay("wl0", "n", "192.0.2.1", [RANGE], 1400)
    assert [choose_mtu(asked, 1400, overlay=overlay) for asked in (0, 1300)] == [1350, 1300]
    assert choose_mtu(0, 1400, overlay=None) == 1400
    with pytest.raises(ValueError, match="has MTU 1400, of which the tunnel uses 50; the maximum is 1350"):
        choose_mtu(1400, 1400, overlay=overlay)


@pytest.mark.parametrize(("mtu", "valid"), [(0, True), (1400, True), (100, False), (-1, False)])
def test_mtu_zero_means_automatic(mtu, valid):
    assert (not BridgeSchema().validate({"mtu": mtu})) is valid
