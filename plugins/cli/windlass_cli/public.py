"""What other plugins' commands may import: the parts of `windlass logs` and `windlass exec`."""

from windlass.client.channels import Channels, open_channels
from windlass_cli.logs.reader import LogReader
from windlass_cli.toolkit.sessions import run_in_container

__all__ = ["Channels", "LogReader", "open_channels", "run_in_container"]
