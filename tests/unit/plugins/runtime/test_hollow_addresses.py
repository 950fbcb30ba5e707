"""No two pretended pods have one address."""

import pytest

from windlass.errors import RuntimeDriverError
from windlass.plugin.interfaces.runtime import SandboxConfig
from windlass_runtime.hollow.addresses import BLOCK_SIZE, BLOCKS, AddressBlock
from windlass_runtime.hollow.driver import build


def test_numbered_nodes_share_no_block():
    assert len({AddressBlock(f"node{number + 1}").take() for number in range(BLOCKS)}) == BLOCKS


async def test_an_address_is_reused_only_after_its_sandbox_has_stopped():
    driver = build({})

    def run(name):
        return driver.run_pod_sandbox(SandboxConfig(name, "default", name))

    made = [await run(str(number)) for number in range(BLOCK_SIZE - 2)]
    await driver.stop_pod_sandbox(made[7])
    await driver.remove_pod_sandbox(made[9])
    await run("a")
    await run("b")
    await driver.remove_pod_sandbox(made[7])
    with pytest.raises(RuntimeDriverError, match="addresses of this node are in use"):
        await run("c")
    assert len({one.ips for one in await driver.list_pod_sandboxes()}) == len(made)
