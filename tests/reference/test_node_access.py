"""The codes in `node_access.py` are those of a real kube-apiserver."""

from tests.reference.node_access import Requests
from tests.reference.servers import _program, reference

ATTEMPTS = 3
"""The node authorizer's graph and the roles follow the fixtures with a delay."""


async def test_the_expected_codes_are_those_of_kubernetes():
    # Not the newer API server: if it has OpenShift's patches, a node may give itself a role.
    async with reference(program=_program("kube-apiserver")) as transport:
        requests = Requests(transport)
        await requests.prepare()
        for _ in range(ATTEMPTS):
            if not (wrong := await requests.wrong(lambda case: case.code)):
                break
    assert not wrong, "\n".join(wrong)
