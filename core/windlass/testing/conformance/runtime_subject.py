"""The shared base of the runtime suites: sandbox and container configurations, and waiting for states."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any
from uuid import uuid4

import pytest

from windlass.plugin.interfaces.runtime import (
    ContainerConfig,
    ContainerState,
    ContainerStatus,
    ContainerStream,
    RuntimeDriver,
    SandboxConfig,
)
from windlass.plugin.interfaces.runtime_features import FeatureReporting, Restriction

LABELS = {
    "io.kubernetes.pod.name": "web",
    "io.kubernetes.pod.namespace": "default",
    "io.kubernetes.pod.uid": str(uuid4()),
}
"""The UID is unique to this process. Container IDs and cgroups derive from it, so parallel tests do not collide."""
WAIT_SECONDS = 60.0
"""The timeout that detects a hang. It is long because a process can be slow to start on a busy machine."""


class RuntimeSubject:
    """A runtime under test: its capability flags, and methods that create pods in it."""

    image = "busybox:local"
    missing_image = "registry.invalid/no/such:image"
    runs_processes = True
    """Whether commands really run: exit codes, logs and streams are then checked."""
    isolates = True
    """Whether containers are confined: users, capabilities, seccomp and namespaces are then checked."""
    has_terminals = True
    """Whether `exec` can give a command a terminal."""
    attaches = True
    """Whether the runtime supports `attach`."""
    follows_runc = False
    """Whether containers get the defaults that runc and containerd give to images. It also requires `import_images`."""

    def sandbox(self, *, uid: str = LABELS["io.kubernetes.pod.uid"], attempt: int = 0) -> SandboxConfig:
        """Return the configuration of a sandbox."""
        labels = {**LABELS, "io.kubernetes.pod.uid": uid}
        return SandboxConfig("web", "default", uid, attempt=attempt, hostname="web", labels=labels)

    def container(self, script: str = "sleep 1000", *, name: str = "main", **options: Any) -> ContainerConfig:
        """Return the configuration of a container that runs a shell script."""
        chosen = {"attempt": 0, "labels": {**LABELS, "io.kubernetes.container.name": name}, **options}
        return ContainerConfig(name=name, image=self.image, command=["sh", "-c", script], **chosen)

    async def run(self, driver: RuntimeDriver, sandbox_id: str, config: ContainerConfig) -> str:
        """Create and start a container."""
        container_id = await driver.create_container(sandbox_id, config)
        await driver.start_container(container_id)
        return container_id

    async def wait_state(self, driver: RuntimeDriver, container_id: str, state: ContainerState) -> ContainerStatus:
        """Wait until a container is in a state."""
        async with asyncio.timeout(WAIT_SECONDS):
            while True:
                status = await driver.container_status(container_id)
                if status is not None and status.state is state:
                    return status
                await asyncio.sleep(0.02)

    def needs_processes(self) -> None:
        """Skip the test unless the runtime runs real processes."""
        if not self.runs_processes:
            pytest.skip("the runtime does not run processes")

    def needs(self, ability: str) -> None:
        """Skip the test if the named flag is False."""
        self.needs_processes()
        if not getattr(self, ability):
            pytest.skip(f"{ability} is False")

    def needs_isolation(self) -> None:
        """Skip the test unless the runtime isolates containers."""
        if not (self.runs_processes and self.isolates):
            pytest.skip("the runtime does not confine containers")

    async def _enforced(self, driver: RuntimeDriver) -> frozenset[Restriction] | None:
        """Return what the default handler enforces, or None if the runtime does not declare that."""
        features = await driver.runtime_features() if isinstance(driver, FeatureReporting) else {}
        return features[""].enforces if "" in features else None

    async def _run_if_declared(self, driver: RuntimeDriver, restriction: Restriction) -> None:
        """Run this test even without `isolates`, if the runtime declares the restriction that it checks."""
        if not self.isolates and restriction in (await self._enforced(driver) or ()):
            self.isolates = True  # pytest creates an instance for each test

    async def output_of(self, driver: RuntimeDriver, container_id: str) -> str:
        """Wait for a container to exit, and return its output."""
        await self.wait_state(driver, container_id, ContainerState.EXITED)
        lines = [line.content async for line in driver.container_logs(container_id, follow=True)]
        return b"".join(lines).decode()

    async def read_all(self, stream: ContainerStream) -> dict[str, bytes]:
        """Read a stream to its end."""
        found = {"stdout": b"", "stderr": b""}
        async with asyncio.timeout(WAIT_SECONDS):
            async for name, data in stream.output():
                found[name] += data
        return found

    @asynccontextmanager
    async def _running_sandbox(self, driver: RuntimeDriver, config: SandboxConfig) -> AsyncIterator[str]:
        """Yield the ID of a new sandbox, and remove the sandbox afterwards."""
        sandbox_id = await driver.run_pod_sandbox(config)
        try:
            yield sandbox_id
        finally:
            await driver.remove_pod_sandbox(sandbox_id)
