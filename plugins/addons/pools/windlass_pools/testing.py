"""The conformance suite for providers of machines. Subclass `ProviderConformance`, and provide these fixtures.

`build`
    The function that the provider's registration has.
`settings`, `credentials`
    What it needs in its `ProviderContext`. Both default to nothing.
`first_boot_data`
    A function that queries the vendor, or its fake, without the provider. It returns one text for each machine that
    exists: the first-boot data that the machine got.
`outage`
    A function that returns a context manager, inside which the vendor fails every request.

The suite creates at most four machines at a time, and deletes them. Their tokens are not valid anywhere.
"""

import logging
import secrets
import shlex
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager
from dataclasses import replace
from typing import Any

import pytest

from windlass import ConfigError
from windlass_pools.provider import NewMachine, Provider, ProviderContext

__all__ = ["ProviderConformance", "sample_machine"]

Build = Callable[[ProviderContext], Provider]
FirstBootData = Callable[[], Iterable[str]]
Outage = Callable[[], AbstractContextManager[object]]
POLL_SECONDS = 1.0


def sample_machine(pool: str = "pool") -> NewMachine:
    """Return a machine with a new name and a new token. Its data has characters that a shell would interpret."""
    name = f"{pool}-{secrets.token_hex(4)}"
    token = f"{secrets.token_hex(3)}.{secrets.token_hex(8)}"
    words = ("windlass", "join", "192.0.2.1", "--token", token, "--node-name", name)
    script = f"#!/bin/sh\n# 'single' \"double\" $HOME `false` \\ %s é\n{shlex.join(words)}\n"
    return NewMachine(name=name, user_data=script, script=script, join_command=words)


def _token(machine: NewMachine) -> str:
    return machine.join_command[machine.join_command.index("--token") + 1]


class ProviderConformance:
    """The tests that every provider of machines must pass."""

    lag_seconds: float = 0
    """How long the vendor's list may lag behind `create` and `delete`. Raise it for a real vendor."""

    @pytest.fixture
    def settings(self) -> Mapping[str, Any]:
        """Return the pool's `spec.provider.settings`."""
        return {}

    @pytest.fixture
    def credentials(self) -> Mapping[str, str]:
        """Return the contents of the pool's Secret."""
        return {}

    @pytest.fixture
    def context(self, settings: Mapping[str, Any], credentials: Mapping[str, str]) -> ProviderContext:
        """Return the context of a pool in a new cluster."""
        return ProviderContext(cluster=secrets.token_hex(8), pool="pool", settings=settings, credentials=credentials)

    @pytest.fixture
    def provider(self, build: Build, context: ProviderContext) -> Provider:
        """Return the provider under test."""
        return build(context)

    @pytest.fixture
    def create(self) -> Iterator[Callable[..., NewMachine]]:
        """Yield a function that creates a machine with a provider. The machine is deleted after the test."""
        created: list[tuple[Provider, str]] = []

        def create(provider: Provider, pool: str = "pool") -> NewMachine:
            machine = sample_machine(pool)
            created.append((provider, machine.name))
            provider.create(machine)
            return machine

        yield create
        for provider, name in created:
            provider.delete(name)

    def _expect(self, read: Callable[[], Iterable[object]], expected: Iterable[object], what: str) -> None:
        """Check that a function returns these items in any order, at the latest after `lag_seconds`."""
        wanted = sorted(expected, key=str)
        deadline = time.monotonic() + self.lag_seconds
        found = sorted(read(), key=str)
        while found != wanted and time.monotonic() < deadline:
            time.sleep(POLL_SECONDS)
            found = sorted(read(), key=str)
        assert found == wanted, f"{what}: expected {wanted}, but found {found}"

    def _expect_listed(self, provider: Provider, *machines: NewMachine) -> None:
        self._expect(provider.list, [machine.name for machine in machines], "the result of list()")

    def _expect_copies(self, first_boot_data: FirstBootData, machine: NewMachine, count: int) -> None:
        def names() -> list[str]:
            return [machine.name for text in first_boot_data() if _token(machine) in text]

        self._expect(names, [machine.name] * count, "the vendor's machines that have this machine's token")

    def test_a_new_pool_has_no_machines(self, provider: Provider) -> None:
        """An empty pool is no error."""
        self._expect_listed(provider)

    def test_created_machines_are_listed(self, provider: Provider, create: Callable[..., NewMachine]) -> None:
        """The list has the names that the controller has chosen, not the vendor's IDs."""
        first = create(provider)
        second = create(provider)
        self._expect_listed(provider, first, second)

    def test_a_machine_gets_its_first_boot_data_unchanged(
        self, provider: Provider, create: Callable[..., NewMachine], first_boot_data: FirstBootData
    ) -> None:
        """Any of its three forms will do."""
        machine = create(provider)
        self._expect_copies(first_boot_data, machine, 1)
        (text,) = (text for text in first_boot_data() if _token(machine) in text)
        is_whole = machine.script.strip() in text
        is_command_alone = shlex.join(machine.join_command) in text and "single" not in text
        assert is_whole or is_command_alone, f"the machine got {text!r} instead of {machine.script!r}"

    def test_creating_again_after_a_restart_starts_no_second_machine(
        self, build: Build, context: ProviderContext, create: Callable[..., NewMachine], first_boot_data: FirstBootData
    ) -> None:
        """A manager may be killed before it has recorded that `create` returned."""
        machine = create(build(context))
        restarted = build(context)
        self._expect_listed(restarted, machine)
        restarted.create(machine)
        self._expect_copies(first_boot_data, machine, 1)

    def test_a_deleted_machine_no_longer_exists(
        self, build: Build, context: ProviderContext, create: Callable[..., NewMachine], first_boot_data: FirstBootData
    ) -> None:
        """Another manager than the one that created it may delete it."""
        machine = create(build(context))
        restarted = build(context)
        self._expect_listed(restarted, machine)
        restarted.delete(machine.name)
        self._expect_listed(restarted)
        self._expect_copies(first_boot_data, machine, 0)

    def test_deleting_keeps_the_other_machines(self, provider: Provider, create: Callable[..., NewMachine]) -> None:
        """Deleting a machine twice is no error either."""
        deleted = create(provider)
        kept = create(provider)
        self._expect_listed(provider, deleted, kept)
        provider.delete(deleted.name)
        provider.delete(deleted.name)
        self._expect_listed(provider, kept)

    def test_deleting_an_unknown_machine_does_nothing(
        self, provider: Provider, create: Callable[..., NewMachine]
    ) -> None:
        """`delete` follows a `create` that has failed. A name must match as a whole."""
        machine = create(provider)
        self._expect_listed(provider, machine)
        provider.delete(machine.name[:-1])
        self._expect_listed(provider, machine)

    @pytest.mark.parametrize("field", ["cluster", "pool"])
    def test_machines_of_others_are_not_listed(
        self, build: Build, context: ProviderContext, create: Callable[..., NewMachine], field: str
    ) -> None:
        """The other's name starts with this one's, which a comparison of prefixes would miss."""
        other = _neighbour(context, field)
        machine = create(build(other), other.pool)
        self._expect_listed(build(other), machine)
        self._expect_listed(build(context))

    @pytest.mark.parametrize("field", ["cluster", "pool"])
    def test_machines_of_others_are_not_deleted(
        self, build: Build, context: ProviderContext, create: Callable[..., NewMachine], field: str
    ) -> None:
        """The name alone does not prove that a machine is this pool's."""
        other = _neighbour(context, field)
        machine = create(build(other), other.pool)
        self._expect_listed(build(other), machine)
        build(context).delete(machine.name)
        time.sleep(self.lag_seconds)
        self._expect_listed(build(other), machine)

    def test_machines_are_created_concurrently(self, provider: Provider, create: Callable[..., NewMachine]) -> None:
        """The machines of a gang are requested together."""
        with ThreadPoolExecutor() as threads:
            machines = list(threads.map(create, [provider] * 4))
        self._expect_listed(provider, *machines)

    def test_list_fails_during_an_outage(
        self, provider: Provider, create: Callable[..., NewMachine], outage: Outage
    ) -> None:
        """An empty list would make the controller forget machines that still cost money."""
        self._expect_listed(provider, create(provider))
        with outage(), pytest.raises(Exception, match=r"\S"):
            list(provider.list())

    def test_a_failed_create_is_reported_without_secrets(
        self, provider: Provider, context: ProviderContext, outage: Outage
    ) -> None:
        """The error's text is stored in the pool's status."""
        machine = sample_machine()
        with outage(), pytest.raises(Exception, match=r"\S") as raised:
            provider.create(machine)
        for secret in (_token(machine), *context.credentials.values()):
            assert secret not in str(raised.value), "the error has the join token, or a value of the Secret"

    def test_the_token_is_not_logged(
        self,
        build: Build,
        context: ProviderContext,
        create: Callable[..., NewMachine],
        caplog: pytest.LogCaptureFixture,
        capfd: pytest.CaptureFixture[str],
    ) -> None:
        """A vendor's library may log its requests at the level debug."""
        caplog.set_level(logging.DEBUG)
        machine = create(build(context))
        assert _token(machine) not in "".join([caplog.text, *capfd.readouterr()]), "the join token was logged"

    def test_an_unknown_setting_is_rejected(self, build: Build, context: ProviderContext) -> None:
        """A misspelled setting must not silently start another kind of machine."""
        with pytest.raises(ConfigError, match="noSuchSetting"):
            build(replace(context, settings={**context.settings, "noSuchSetting": "1"}))


def _neighbour(context: ProviderContext, field: str) -> ProviderContext:
    """Return the context of another pool, or of the same pool in another cluster."""
    if field == "cluster":
        return replace(context, cluster=f"{context.cluster}-2")
    return replace(context, pool=f"{context.pool}-2")
