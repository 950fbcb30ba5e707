"""Sessions with a kube-apiserver and with Windlass, which the tests of this folder share."""

from dataclasses import replace

import pytest_asyncio

from tests.reference import servers
from tests.reference.session import Session

TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io"


class TableAware:
    """A transport that asks for a Table whenever a request has the Table option `includeObject`."""

    def __init__(self, transport):
        self._transport = transport

    async def request(self, request):
        if "includeObject" in dict(request.params):
            request = replace(request, headers={**request.headers, "Accept": TABLE})
        return await self._transport.request(request)


@pytest_asyncio.fixture(scope="package", loop_scope="package")
async def sessions():
    """The reference's session, and then that of Windlass."""
    async with servers.reference() as real, servers.windlass() as ours:
        yield await Session(TableAware(real), is_reference=True).prepare(), await Session(TableAware(ours)).prepare()
