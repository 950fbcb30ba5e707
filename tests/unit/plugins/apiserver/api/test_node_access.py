"""The node authorizer and NodeRestriction give the verdicts of Kubernetes, except for the documented differences."""

import re

from tests.reference.node_access import CASES, Requests
from tests.support.api_server import serving
from tests.support.repository import ROOT


async def test_a_node_may_do_what_it_may_in_kubernetes(tmp_path):
    async with serving(tmp_path, "memory") as server:
        requests = Requests(server.transport)
        await requests.prepare()
        await server.ok("GET", "/api/v1/pods")
        wrong = await requests.wrong(lambda case: case.differs[0] if case.differs else case.code)
    assert not wrong, "\n".join(wrong)


def test_the_manual_lists_the_differences():
    page = (ROOT / "docs/reference/limits.md").read_text()
    table = page.partition("## Differences in a node's permissions")[2].partition("\n#")[0]
    listed = re.findall(r"^\| (.+?) \|", table, re.MULTILINE)[1:]
    assert set(listed) == {case.differs[1] for case in CASES if case.differs}
