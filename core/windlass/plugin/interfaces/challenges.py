"""Solvers of DNS-01 challenges, for the built-in ACME client.

The client decides when to order, keeps within the CA's rate limits, stores the certificate and reports on the Ingress.
A solver only publishes TXT records. A host that no solver accepts is validated over HTTP, unless it is a wildcard.

A method reports a failure by raising `WindlassError`. Tenants read its text in an Event, so leave credentials out.
"""

from collections.abc import Collection, Mapping, Sequence
from typing import Protocol


class ChallengeSolver(Protocol):
    """Proves to a certificate authority that the cluster controls hosts. Its methods must not block."""

    async def accepted_hosts(self, namespace: str, hosts: Sequence[str]) -> Collection[str] | None:
        """Return the hosts that this solver validates for a namespace, or None to be called again in a few seconds.

        The namespace gets the certificate's key, whatever the host leads to. The client only checks that no other
        namespace's Ingress has the host, so accept only what belongs to this one. It is called often.

        The order waits for as long as the result is None. After two minutes of failures, it uses HTTP-01 if it can.
        """
        ...

    async def present_challenges(self, values: Mapping[str, str]) -> None:
        """Publish each host's value as a TXT record of `_acme-challenge.HOST`, and return once the CA can see them all.

        `*.example.com` and `example.com` use the same name, which then needs both values. The call is cancelled after
        an hour. A failure counts as a failed order.
        """
        ...

    async def remove_challenges(self, values: Mapping[str, str]) -> None:
        """Remove the records, also if presenting them has failed. It is not called if the manager stops meanwhile."""
        ...
