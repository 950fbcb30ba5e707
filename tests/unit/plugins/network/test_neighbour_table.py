"""A node reports an ARP table that is nearly full."""

import pytest

from windlass_network.bridge.neighbour_table import neighbour_degradations


@pytest.mark.parametrize(("entries", "count"), [(900, 0), (1000, 1)])
def test_a_nearly_full_table_is_reported_with_its_setting(tmp_path, entries, count):
    files = {
        "sys/net/ipv4/neigh/default/gc_thresh3": "1024\n",
        "net/stat/arp_cache": f"entries  allocs\n{entries:08x} 00000001\n{entries:08x} 00000002\n",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).write_text(text)
    found = neighbour_degradations(tmp_path)
    assert ["sysctl net.ipv4.neigh.default.gc_thresh3=8192" in entry.message for entry in found] == [True] * count
