"""Lets one command at a time change a project.

A conversion depends on what is deployed, and an apply prunes what other conversions have produced. Two that overlap
can leave a service waiting for a Job or a Secret that no longer exists. The lock is a Lease, so it also works between
machines. It is not held while a command waits for a rollout, so the next command can always correct a bad one.
"""

import asyncio
import os
import socket
import threading
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from datetime import UTC, datetime
from typing import Self

import click

from windlass import AlreadyExistsError, ConflictError, ForbiddenError, InvalidError, NotFoundError, Obj, WindlassError
from windlass.apis.resources import LEASES
from windlass.client import Client
from windlass.commands import Scope, connection_of
from windlass_compose.facts.deployed import read_deployed
from windlass_compose.names import object_name

RENEW_SECONDS = 3.0
EXPIRY_SECONDS = 15.0
"""How long the Lease of a killed command lasts. The next command measures it, because clocks differ."""
POLL_SECONDS = 0.5


class ProjectLock:
    """As a context manager, it renews and finally deletes the Lease that `acquire` or `convert` has created."""

    def __init__(self, scope: Scope, project: str, report: Callable[[str], None]) -> None:
        self._scope = scope
        self._project = project
        self._report = report
        self._name = f"compose-{object_name(project)}"
        self._uid = ""
        self._is_denied = False
        self._is_closed = threading.Event()

    def __enter__(self) -> Self:
        # A command runs several event loops in turn, so no task could do this.
        threading.Thread(target=self._keep_renewing, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._is_closed.set()
        if self._uid:
            with suppress(WindlassError):  # it then expires
                self._scope.run_light(
                    lambda client: client.delete(LEASES, self._name, self._scope.namespace, uid=self._uid)
                )

    async def acquire(self, client: Client) -> bool:
        """Wait for the lock. Return False if the namespace does not exist, or the user may not write Leases."""
        try:
            while not (self._uid or self._is_denied):
                await self._create_or_wait(client)
        except NotFoundError:
            return False
        except ForbiddenError as error:
            self._report_denial(error)
        return not self._is_denied

    async def convert[T](self, client: Client, convert: Callable[[], Awaitable[T]]) -> T:
        """Acquire the lock, and return a conversion during which no other command has changed the project."""
        while True:
            was_held = await self.acquire(client)
            result = await convert()
            if was_held:
                if await self._renew(client):
                    return result
                self._uid = ""  # it has expired, as while a laptop was asleep
            # The first conversion creates the namespace, so the lock can be taken only now. Convert again if another
            # command has deployed the project in the meantime.
            elif not (await self.acquire(client) and await self._is_deployed(client)):
                return result

    async def _create_or_wait(self, client: Client) -> None:
        spec = {"holderIdentity": f"process {os.getpid()} on {socket.gethostname()}"}
        metadata = {"name": self._name, "namespace": self._scope.namespace}
        lease = {"apiVersion": LEASES.api_version, "kind": "Lease", "metadata": metadata, "spec": spec}
        try:
            self._uid = (await client.create(LEASES, lease))["metadata"]["uid"]
        except AlreadyExistsError:
            with suppress(NotFoundError, ConflictError):
                await self._await_release(client)

    def _report_denial(self, error: ForbiddenError) -> None:
        """Continue without the lock, because a role that may deploy a project need not grant Leases."""
        if not self._is_denied:
            self._is_denied = True
            self._report(
                f"warning: cannot lock project {self._project}: {error}; run one command on it at a time, "
                "or use a role that may create, get, patch and delete Leases"
            )

    async def _is_deployed(self, client: Client) -> bool:
        return bool((await read_deployed(client, self._scope.namespace, self._project)).workloads)

    async def _await_release(self, client: Client) -> None:
        """Delete another command's Lease once it has expired. Raises NotFoundError if it is released before."""
        lease = await client.get(LEASES, self._name, self._scope.namespace)
        self._report(f"Waiting for {lease['spec'].get('holderIdentity')}, which is changing project {self._project}")
        renewed_at = time.monotonic()
        while time.monotonic() - renewed_at < EXPIRY_SECONDS:
            await asyncio.sleep(POLL_SECONDS)
            latest = await client.get(LEASES, self._name, self._scope.namespace)
            if latest != lease:
                lease = latest
                renewed_at = time.monotonic()
        version = lease["metadata"]["resourceVersion"]
        await client.delete(LEASES, self._name, self._scope.namespace, resource_version=version)

    async def _renew(self, client: Client) -> bool:
        """Return False if the Lease has been deleted or replaced."""
        now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        patch: Obj = {"metadata": {"uid": self._uid}, "spec": {"renewTime": now}}
        try:
            await client.patch(LEASES, self._name, patch, self._scope.namespace)
        except NotFoundError, ConflictError, InvalidError:
            return False
        except ForbiddenError as error:
            self._report_denial(error)
        return True

    def _keep_renewing(self) -> None:
        while not self._is_closed.wait(RENEW_SECONDS):
            if self._uid:
                with suppress(WindlassError):  # the API server may be restarting
                    self._scope.run_light(self._renew)


def lock_of_command(namespace: str, project: str, report: Callable[[str], None]) -> ProjectLock:
    """Return a project's lock in the cluster that the running command has chosen."""
    return ProjectLock(Scope(connection_of(click.get_current_context()), namespace), project, report)
