"""The file in which a monitor keeps its verdicts, for its successor and for `windlass doctor`.

Without it, a restart would send traffic to a dead node again: a peer that has never responded counts as reachable.
"""

import ipaddress
import json
from collections.abc import Mapping
from pathlib import Path

from windlass.files import write_atomically
from windlass.logs import get_logger
from windlass_hostlib.reachability.detector import State

FILE = "reachability.json"
Verdicts = Mapping[str, tuple[State, str]]
"""The state and the proven address of each peer."""
log = get_logger(__name__)


def read_verdicts(directory: Path) -> Verdicts:
    """Return the saved verdicts, or none if the file is missing or damaged."""
    try:
        saved = json.loads((directory / FILE).read_bytes())
        return {
            name: (State(state), "" if state == State.UNKNOWN else str(ipaddress.ip_address(address)))
            for name, (state, address) in saved.items()
        }
    except FileNotFoundError:
        return {}
    except (OSError, ValueError, TypeError, AttributeError) as error:
        log.warning("reachability_not_read", path=str(directory / FILE), error=str(error))
        return {}


def write_verdicts(directory: Path, verdicts: Verdicts) -> None:
    """Replace the saved verdicts. Blocks. A failure is only logged, because a full disk must not stop the probes."""
    try:
        if verdicts:
            write_atomically(directory / FILE, json.dumps(verdicts))
        else:
            (directory / FILE).unlink(missing_ok=True)
    except OSError as error:
        log.warning("reachability_not_saved", path=str(directory / FILE), error=str(error))
