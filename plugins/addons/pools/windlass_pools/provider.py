"""The interface of a provider, which creates, deletes and lists the machines of one pool.

The controller chooses a machine's name and stores it before it calls `create`. A provider therefore keeps no state:
it marks each machine with the cluster, the pool and the name, and finds it again by these marks.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Protocol

from windlass import hookspec

CALL_SECONDS = 300.0
"""The longest that a provider's method may take. A thread cannot be cancelled, so the provider must enforce it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ProviderContext:
    """What a provider is built from."""

    cluster: str
    """Identifies the cluster, with up to 36 lowercase letters, digits and hyphens. Clusters may share an account."""
    pool: str
    """The pool's name, a DNS label of up to 40 characters."""
    settings: Mapping[str, Any] = field(default_factory=dict)
    """The pool's `spec.provider.settings`. Nothing has validated them."""
    credentials: Mapping[str, str] = field(default_factory=dict, repr=False)
    """The decoded contents of the Secret that `spec.provider.secretName` names. Never log them."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NewMachine:
    """A machine to create. It joins if it runs one of `user_data`, `script` and `join_command` as root.

    All three contain a short-lived token, so never log them. The machine's image must have Windlass.
    """

    name: str
    """The name of the machine and of its Node: a DNS label that is never used again."""
    user_data: str = field(repr=False)
    """First-boot data for cloud-init. It joins the cluster, and installs Windlass's service."""
    script: str = field(repr=False)
    """The same as a script for `/bin/sh`."""
    join_command: Sequence[str] = field(repr=False)
    """Only the words of `windlass join ...`, for a provider that runs the command itself."""


class Provider(Protocol):
    """The machines of one pool of one cluster.

    The methods may block. They run in threads of the leading manager, several at a time for different machines, and
    must end within `CALL_SECONDS`. To fail, raise any exception. Users see its text, and the call is retried later.
    """

    def create(self, machine: NewMachine) -> None:
        """Start a machine. Do not wait for it to boot.

        If a machine has this name already, do not start another. Set its marks in the request that creates it, so
        that `list` and `delete` find it also if this call fails halfway. After a failure, `delete` is called.
        """
        ...

    def delete(self, name: str) -> None:
        """Delete a machine with its disks, or do nothing if this pool has no such machine.

        It is called again until `list` no longer has the name.
        """
        ...

    def list(self) -> Iterable[str]:
        """Return the names of this cluster's and this pool's machines, and of no others.

        Include every machine that can still cost money, such as one that starts or is stopped. The result may lag
        behind `create` and `delete` by up to a minute. Raise an exception rather than return a part of it.
        """
        ...


@dataclass(frozen=True, slots=True)
class ProviderRegistration:
    """An item that `register_machine_providers` returns. A pool selects it by `name`.

    `build` runs in a thread, and again when the pool's settings or its Secret have changed. It must change nothing.
    For invalid settings it raises `windlass.ConfigError`. Import a vendor's library inside it.
    """

    name: str
    build: Callable[[ProviderContext], Provider]
    description: str = ""


@hookspec
def register_machine_providers() -> Sequence[ProviderRegistration]:  # type: ignore[empty-body]
    """Return providers of machines for pools. Runs in the manager.

    Implement it with `@hookimpl(optionalhook=True)`, so that the plugin also loads where `windlass-pools` is blocked.
    """
