"""The Service proxy deletes flows by a filter, whose flags pyroute2 computes as a side effect.

With a flag missing, the kernel would delete the flows of other Services too.
"""

import socket

import pytest
from pyroute2.netlink.nfnetlink.nfctsocket import NFCTAttrTuple, nfct_msg

from windlass_network.nftables.flows import _flags


@pytest.mark.parametrize(
    ("fields", "flags"),
    [({"saddr": "10.0.0.1"}, 0b1), ({"daddr": "10.0.0.1"}, 0b10), ({"proto": 6, "dport": 80}, 0b101000)],
)
def test_a_tuple_has_the_kernels_filter_flags(fields, flags):
    assert _flags(NFCTAttrTuple(socket.AF_INET, **fields)) == flags


def test_the_filter_and_the_status_mask_are_encoded():
    flags = [["CTA_FILTER_ORIG_FLAGS", 42], ["CTA_FILTER_REPLY_FLAGS", 1]]
    sent = nfct_msg.create_from(filter={"attrs": flags}, status=0, status_mask=2)
    sent.encode()
    received = nfct_msg(sent.data)
    received.decode()
    assert [[name, received.get_attr("CTA_FILTER").get_attr(name)] for name, _ in flags] == flags
    assert received.get_attr("CTA_STATUS") == 0
    assert received.get_attr("CTA_STATUS_MASK") == 2
