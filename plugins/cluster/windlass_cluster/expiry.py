"""The expiry of this machine's certificates, for `status`, `doctor` and `up`."""

from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import NamedTuple

from windlass.certificates import BACKDATE, Validity, is_rotating, read_validity
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.key_pairs import finish_replacements
from windlass.clock import rfc3339
from windlass.errors import ConfigError
from windlass_cluster.cluster import Cluster

CA_WARNING = timedelta(days=365)
REJOIN = "run `windlass token create` on a control-plane machine and its `windlass join` command here; volumes are kept"
RENEW = "run `windlass restart`, or `windlass up` if the cluster is stopped"
UNFINISHED = "a rotation of the CA is unfinished: run `windlass rotate-ca status` on a control-plane machine"


class Expiry(NamedTuple):
    """`advice` is empty if all is well. `expired` is also true for a certificate that is not valid yet."""

    detail: str
    advice: str = ""
    expired: bool = False


def _read_all(data_dir: DataDir) -> dict[str, Validity]:
    found = {}
    for path in sorted(data_dir.pki.rglob("*.crt")):
        with suppress(OSError, ValueError):
            found[path.relative_to(data_dir.pki).as_posix()] = read_validity(path)
    return found


def describe_expiry(cluster: Cluster, data_dir: DataDir, now: datetime | None = None) -> Expiry:
    """Describe the certificate that expires first, and the CA."""
    now = now or datetime.now(UTC)
    found = _read_all(data_dir)
    leaves = {name: validity for name, validity in found.items() if not name.endswith("ca.crt")}
    if not leaves or "ca.crt" not in found:
        return Expiry(f"{data_dir.pki} is incomplete", REJOIN if cluster.joined else "run `windlass up`", expired=True)
    fix = f"if this machine's clock ({rfc3339(now)}) is right, {REJOIN if cluster.joined else RENEW}"
    name, last = max(found.items(), key=lambda pair: pair[1].starts)
    if now < last.starts:
        return Expiry(f"{name} is not valid until {rfc3339(last.starts)}", fix, expired=True)
    name, first = min(leaves.items(), key=lambda pair: pair[1].expires)
    expired = first.expires < now
    authority = found["ca.crt"].expires
    verb = "expired" if expired else "expires first, at"
    detail = f"{name} {verb} {rfc3339(first.expires)}; the CA at {rfc3339(authority)}"
    if expired or authority < now:
        return Expiry(detail, fix, expired=True)
    if is_rotating(data_dir.pki):
        return Expiry(detail, UNFINISHED)
    overdue_at = first.renewal + (first.expires - first.renewal) / 2
    if now > overdue_at:
        return Expiry(detail, f"its renewal is overdue: search {data_dir.logs} for certificate_not_renewed")
    if now > authority - CA_WARNING:
        return Expiry(detail, "replace the CA before it expires, with `windlass rotate-ca start`")
    issued = max(validity.issued for validity in leaves.values())
    if now < issued - BACKDATE:
        return Expiry(detail, f"one is dated {rfc3339(issued)}: check this machine's clock, which shows {rfc3339(now)}")
    return Expiry(detail)


def check_node_certificate(cluster: Cluster, data_dir: DataDir) -> None:
    """Raise ConfigError if a joined node can no longer authenticate."""
    finish_replacements(data_dir.pki)
    expiry = describe_expiry(cluster, data_dir)
    if expiry.expired:
        raise ConfigError(f"{expiry.detail}; {expiry.advice}")
