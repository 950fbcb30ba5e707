"""How clients reach the cluster's API servers, as this control plane has last seen it in the store."""

import json
from dataclasses import asdict, dataclass

from windlass.certificates import write_private
from windlass.cli.local.datadir import DataDir

FILE = "api-access.json"
"""Not a part of `cluster.json`, where the preceding release would reject the fields."""


@dataclass(frozen=True, slots=True)
class ApiAccess:
    """`address` is the shared one, or ''.

    `servers` are the URLs of all control planes, or none if there is only one URL.
    """

    address: str = ""
    servers: tuple[str, ...] = ()

    @classmethod
    def load(cls, data_dir: DataDir) -> ApiAccess:
        """Read it. The API server replaces a file that is missing or damaged."""
        try:
            saved = json.loads((data_dir.root / FILE).read_bytes())
            return cls(saved["address"], tuple(saved["servers"]))
        except OSError, ValueError, KeyError, TypeError:
            return cls()

    def save(self, data_dir: DataDir) -> None:
        """Write it to the data directory."""
        write_private(data_dir.root / FILE, json.dumps(asdict(self)).encode())
