"""The files that nginx reads besides its configuration: certificates, passwords and endpoints."""

from collections.abc import Iterator
from pathlib import Path

from windlass.plugin.hostfs.files import write_atomically
from windlass_network.ingress.certificates import create_placeholder
from windlass_network.ingress.config import layout
from windlass_network.ingress.config.layout import CERTIFICATES, WORKING_DIRECTORY
from windlass_network.ingress.model import Certificate, IngressPlan

ENDPOINTS = f"{WORKING_DIRECTORY}/{layout.ENDPOINTS}"
CURRENT_REVISION = f"{WORKING_DIRECTORY}/{layout.CURRENT_REVISION}"
PRIVATE = ("", CERTIFICATES, "temp")
FOR_WORKERS = (WORKING_DIRECTORY, ENDPOINTS, CURRENT_REVISION)


class Files:
    """The content of nginx's prefix."""

    def __init__(self, prefix: Path) -> None:
        self._prefix = prefix
        self._written: dict[str, bytes] = {}
        for name in (*PRIVATE, *FOR_WORKERS):
            (prefix / name).mkdir(parents=True, exist_ok=True, mode=0o700)
            (prefix / name).chmod(0o700 if name in PRIVATE else 0o711)
        if not (prefix / f"{layout.PLACEHOLDER}.key").exists():
            for name, content in _pair(layout.PLACEHOLDER, create_placeholder()):
                write_atomically(prefix / name, content, sync=True)

    def write(self, plan: IngressPlan) -> None:
        """Write the files of a plan, where they have changed. Passwords and endpoints take effect at once."""
        for name, content in _files(plan):
            if self._written.get(name) == content:
                continue
            if content:
                write_atomically(self._prefix / name, content, mode=0o600 if name.startswith(CERTIFICATES) else 0o644)
            else:
                (self._prefix / name).unlink(missing_ok=True)
            self._written[name] = content

    def remove_unused(self, *plans: IngressPlan) -> None:
        """Remove the files that none of the plans has."""
        used = {name for plan in plans for name, _ in _files(plan)}
        self._written = {name: content for name, content in self._written.items() if name in used}
        for directory in (CERTIFICATES, WORKING_DIRECTORY, ENDPOINTS):
            for path in (self._prefix / directory).iterdir():
                name = f"{directory}/{path.name}"
                if name not in used and not name.startswith(layout.PLACEHOLDER) and path.is_file():
                    path.unlink()

    def announce(self, revision: str) -> None:
        """Make the workers of every other revision drain their connections."""
        directory = self._prefix / CURRENT_REVISION
        (directory / revision).touch()
        (directory / revision).chmod(0o644)
        for path in directory.iterdir():
            if path.name != revision:
                path.unlink()


def _pair(stem: str, certificate: Certificate) -> Iterator[tuple[str, bytes]]:
    yield f"{stem}.crt", certificate.chain
    yield f"{stem}.key", certificate.key


def _files(plan: IngressPlan) -> Iterator[tuple[str, bytes]]:
    """Yield the path below the prefix and the content of each file. One without content must not exist."""
    for certificate in plan.certificates.values():
        yield from _pair(layout.certificate_stem(certificate), certificate)
    for name, content in plan.password_files.items():
        yield f"{WORKING_DIRECTORY}/{layout.password_file(name)}", content
    for name, addresses in plan.upstreams.items():
        hold = [f"until={plan.held_until[name]}"] if name in plan.held_until else []
        yield f"{ENDPOINTS}/{name}", "\n".join([*addresses, *hold]).encode()
