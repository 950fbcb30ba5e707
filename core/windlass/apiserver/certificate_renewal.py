"""Renews the certificates in the API server's data directory, for all processes on its machine."""

import asyncio
from contextlib import suppress
from datetime import timedelta
from functools import partial
from pathlib import Path

from windlass.aio import first
from windlass.aio.timeouts import clock_jump
from windlass.certificates import PREVIOUS, ROTATION, Validity, read_validity, replace_certificate
from windlass.clock import Clock, rfc3339
from windlass.errors import ConfigError
from windlass.logs import get_logger
from windlass.serving.certificate_metrics import EXPIRY

MIN_INTERVAL_SECONDS = 1.0
MAX_INTERVAL_SECONDS = 60.0
log = get_logger(__name__)


class CertificateRenewal:
    """Each certificate is signed by the CA in its own folder of `pki`. One from another CA is left alone."""

    def __init__(self, data_dir: Path, lifetime_seconds: float, clock: Clock) -> None:
        self._data_dir = data_dir
        self._pki = data_dir / "pki"
        self._lifetime = timedelta(seconds=lifetime_seconds)
        self._clock = clock
        self._reported: set[tuple[Path, Validity]] = set()

    async def run(self) -> None:
        """Check until cancelled, often enough for the configured lifetime."""
        interval = min(max(self._lifetime.total_seconds() / 30, MIN_INTERVAL_SECONDS), MAX_INTERVAL_SECONDS)
        while True:
            await asyncio.to_thread(self.renew_due)
            await first(self._clock.sleep(interval), clock_jump(self._clock))

    def renew_due(self) -> None:
        """Renew what is due, and update the metric. Blocks."""
        for path in sorted(self._pki.rglob("*.crt")):
            if path.is_relative_to(self._pki / ROTATION):  # copies, whose metrics would outlive them
                continue
            with suppress(OSError, ValueError):  # not a certificate, or deleted meanwhile
                if path.name != "ca.crt":
                    validity = read_validity(path)
                    if validity.is_due(self._clock.now(), self._lifetime):
                        self._try_to_renew(path, validity)
                name = path.relative_to(self._pki).with_suffix("").as_posix()
                EXPIRY.labels(name).set(read_validity(path).expires.timestamp())

    def _try_to_renew(self, path: Path, validity: Validity) -> None:
        try:
            self._renew(path)
        except (OSError, ValueError, ConfigError) as error:
            if (path, validity) not in self._reported:
                self._reported.add((path, validity))
                log.warning(
                    "certificate_not_renewed", path=str(path), expires=rfc3339(validity.expires), error=str(error)
                )

    def _renew(self, path: Path) -> None:
        from windlass.auth.pki import CertificateAuthority  # noqa: PLC0415 - imports cryptography, which is slow

        if not (path.with_name("ca.key").exists() and path.with_name("ca.crt").exists()):
            raise ConfigError(f"{path.parent} has no CA key")
        load = partial(CertificateAuthority, clock=self._clock, lifetime_seconds=self._lifetime.total_seconds())
        # A serving certificate stays with the old CA until the rotation is finished, however long that takes.
        previous = self._pki / PREVIOUS / path.parent.relative_to(self._pki)
        is_old = (previous / "ca.key").exists() and load(previous).trusts(path.read_bytes())
        authority = load(previous if is_old else path.parent)
        replace_certificate(path, authority.renew(path.read_bytes()), self._data_dir.glob("*.kubeconfig"))
        log.info("certificate_renewed", path=str(path), expires=rfc3339(read_validity(path).expires))
