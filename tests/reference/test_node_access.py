"""The codes in `node_access.py` are those of a real kube-apiserver."""

from tests.reference.node_access import Requests
from tests.reference.servers import reference

ATTEMPTS = 3
"""The node authorizer's graph and the roles follow the fixtures with a delay."""


async def test_the_expected_codes_are_those_of_kubernetes():
    async with reference() as transport:
        requests = Requests(transport)
        await requests.prepare()
        for _ in range(ATTEMPTS):
            if not (wrong := await requests.wrong(lambda case: case.code)):
                break
    assert not wrong, "\n".join(wrong)
