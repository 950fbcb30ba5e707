"""Leaves NetworkPolicies to a firewall that you run, and writes them as JSON for it.

The file is `policy_drivers/policy-file/policies.json` in the agent's data directory.
"""

import asyncio
import json
from collections.abc import Mapping
from dataclasses import asdict

from windlass import DriverRegistration, NetworkDriverError, NodeContext, hookimpl
from windlass.plugin.interfaces.policy import PolicyKey, PolicyState


class PolicyFile:
    """A policy driver that enforces nothing itself."""

    def __init__(self, context: NodeContext) -> None:
        self._file = context.state_dir / "policies.json"
        self._policies: dict[PolicyKey, PolicyState] = {}

    async def setup(self) -> None:
        """Do nothing: the directory is created with the file."""

    async def sync(self, policies: Mapping[PolicyKey, PolicyState]) -> None:
        """Replace all policies."""
        self._policies = {}
        await self.apply(policies)

    async def apply(self, changes: Mapping[PolicyKey, PolicyState | None]) -> None:
        """Update some policies."""
        self._policies = {key: state for key, state in {**self._policies, **changes}.items() if state is not None}
        document = {"/".join(key): asdict(state) for key, state in self._policies.items()}
        await asyncio.to_thread(self._write, json.dumps(document, default=sorted))

    async def check(self) -> None:
        """Have the agent call `sync` if the file was removed."""
        if not await asyncio.to_thread(self._file.exists):
            raise NetworkDriverError(f"{self._file} is missing")

    async def teardown(self) -> None:
        """Remove the file."""
        await asyncio.to_thread(self._file.unlink, missing_ok=True)

    def _write(self, text: str) -> None:
        draft = self._file.with_suffix(".new")
        try:
            self._file.parent.mkdir(parents=True, exist_ok=True)
            draft.write_text(text)
            draft.replace(self._file)
        except OSError as error:
            raise NetworkDriverError(f"cannot write {self._file}: {error}") from error


@hookimpl
def register_policy_drivers() -> list[DriverRegistration]:
    """Register the driver in place of the built-in one."""
    return [DriverRegistration("policy-file", PolicyFile, replaces="policy_drivers/nftables")]
