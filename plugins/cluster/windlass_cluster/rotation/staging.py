"""The folder `pki/rotation`: the new keys, and the last step that this machine has finished."""

import secrets
import shutil
from collections.abc import Mapping
from enum import IntEnum
from pathlib import Path
from tempfile import TemporaryDirectory

from windlass.auth.pki import CA_NAME, FRONT_PROXY, CertificateAuthority
from windlass.auth.service_accounts.keys import KEY_FILE, load_or_create
from windlass.certificates import PREVIOUS, ROTATION, write_private
from windlass.files import sync_directory

AUTHORITIES = ("", FRONT_PROXY, "zookeeper")
"""The folders of `pki` that can have a CA. The first is the cluster's."""
Files = Mapping[str, bytes]
"""Contents by relative path."""


class Step(IntEnum):
    """The steps in their order."""

    NONE = 0
    TRUST = 1
    REISSUE = 2
    SERVE = 3
    RETIRE = 4
    COMPLETE = 5


class Staging:
    """The staging folder, which has the layout of `pki`. On a worker it has no key but the node's next one."""

    def __init__(self, pki: Path) -> None:
        self.pki = pki
        self.directory = pki / ROTATION
        self.previous = pki / PREVIOUS
        self._step_file = self.directory / "step"

    @property
    def exists(self) -> bool:
        """Whether a rotation is unfinished on this machine."""
        return self.directory.is_dir()

    @property
    def step(self) -> Step:
        """The last step that has finished."""
        return Step[self._step_file.read_text()] if self._step_file.exists() else Step.NONE

    @property
    def authority(self) -> bytes:
        """The new CA's certificate."""
        return (self.directory / "ca.crt").read_bytes()

    def record(self, step: Step) -> None:
        """Note that a step has finished."""
        write_private(self._step_file, step.name.encode())

    def shared_files(self) -> dict[str, bytes]:
        """Return the new keys that all control planes have."""
        return _read_shared(self.directory)

    def create(self, files: Files) -> None:
        """Create the folder with these files, completely or not at all."""
        draft = self._emptied_draft()
        previous = {f"{self.previous.name}/{name}": content for name, content in _read_shared(self.pki).items()}
        for name, content in {**files, **previous}.items():
            write_private(draft / name, content)
        draft.rename(self.directory)
        sync_directory(self.pki)

    def delete(self) -> None:
        """Delete the folder, completely or not at all."""
        if self.exists:
            self.directory.rename(self._emptied_draft())
            sync_directory(self.pki)
        self._emptied_draft()

    def _emptied_draft(self) -> Path:
        draft = self.pki / f".{ROTATION}"
        if draft.exists():
            shutil.rmtree(draft)
        return draft


def generate_keys(pki: Path, *, token_key: bool) -> dict[str, bytes]:
    """Return a new CA for each one in `pki`, and with `token_key` a new key for tokens."""
    # ZooKeeper's trust store, among others, keeps only one CA of each name.
    name = f"{CA_NAME}@{secrets.token_hex(4)}"
    with TemporaryDirectory(dir=pki.parent) as scratch:
        for folder in AUTHORITIES:
            if (pki / folder / "ca.key").exists():
                CertificateAuthority(Path(scratch, folder), name=name)
        if token_key:
            load_or_create(Path(scratch))
        return _read_shared(Path(scratch))


def _read_shared(directory: Path) -> dict[str, bytes]:
    names = [KEY_FILE, *(str(Path(folder, name)) for folder in AUTHORITIES for name in ("ca.crt", "ca.key"))]
    return {name: (directory / name).read_bytes() for name in names if (directory / name).exists()}
