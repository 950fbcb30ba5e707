"""What other plugins' commands may import: the parts of `windlass logs` and `windlass exec`. Provisional."""

from windlass_cli.logs.reader import LogReader
from windlass_cli.toolkit.sessions import run_in_container

__all__ = ["LogReader", "run_in_container"]
