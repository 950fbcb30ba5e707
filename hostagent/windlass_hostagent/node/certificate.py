"""Renews the node's certificate through the API server."""

import asyncio
import base64
from datetime import datetime
from pathlib import Path
from typing import Any

from windlass import ApiError, Clock, Resource
from windlass.aio import first
from windlass.aio.timeouts import clock_jump
from windlass.certificates import read_validity, replace_certificate
from windlass.clock import rfc3339
from windlass.logs import get_logger
from windlass.serving.certificate_metrics import EXPIRY
from windlass_hostagent.metrics import CLIENT_RENEWAL_ERRORS, CLIENT_TTL, SERVER_RENEWAL_ERRORS, SERVER_TTL

RENEWALS = Resource("windlass.dev", "v1", "certificaterenewals", namespaced=False)
MIN_INTERVAL_SECONDS = 1.0
MAX_INTERVAL_SECONDS = 600.0
log = get_logger(__name__)


class NodeCertificate:
    """Keeps `path` valid, and the copy of it in `kubeconfig`.

    The agent's server and client reload both by themselves.
    """

    def __init__(self, client: Any, path: Path, kubeconfig: Path, clock: Clock) -> None:
        self._client = client
        self._path = path
        self._kubeconfig = kubeconfig
        self._clock = clock

    async def run(self) -> None:
        """Check until cancelled, often enough for the certificate's lifetime."""
        while True:
            interval = MAX_INTERVAL_SECONDS
            try:
                validity = read_validity(self._path)
                interval = min(
                    interval, max(MIN_INTERVAL_SECONDS, (validity.expires - validity.issued).total_seconds() / 30)
                )
                self._export(validity.expires)
                if self._clock.now() >= validity.renewal:
                    await self._renew()
            except (ApiError, OSError, ValueError) as error:
                log.warning("certificate_not_renewed", path=str(self._path), error=str(error))
                CLIENT_RENEWAL_ERRORS.inc()
                SERVER_RENEWAL_ERRORS.inc()
            await first(self._clock.sleep(interval), clock_jump(self._clock))

    def _export(self, expires: datetime) -> None:
        EXPIRY.labels(self._path.stem).set(expires.timestamp())

        def remaining_seconds() -> float:
            return (expires - self._clock.now()).total_seconds()

        for ttl in (CLIENT_TTL, SERVER_TTL):  # one certificate serves both purposes
            ttl.set_function(remaining_seconds)

    async def _renew(self) -> None:
        current = base64.b64encode(await asyncio.to_thread(self._path.read_bytes)).decode()
        body = {"apiVersion": "windlass.dev/v1", "kind": "CertificateRenewal", "spec": {"certificate": current}}
        renewed = base64.b64decode((await self._client.create(RENEWALS, body))["status"]["certificate"])
        await asyncio.to_thread(replace_certificate, self._path, renewed, [self._kubeconfig])
        expires = read_validity(self._path).expires
        self._export(expires)
        log.info("certificate_renewed", path=str(self._path), expires=rfc3339(expires))
