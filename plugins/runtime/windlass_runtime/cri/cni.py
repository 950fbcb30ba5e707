"""The CNI plugin through which a CRI runtime leaves the pods' network to Windlass.

The runtime runs a plugin for each sandbox, and fails unless it reports an address. This one reports a placeholder, and
the network driver attaches the sandbox afterwards, as with every other runtime.

That is too late for gVisor and Kata, which take over the interfaces that they find at their start. For such a sandbox
the driver creates two FIFOs. The plugin then writes the sandbox's namespace to one, and waits for the addresses on the
other. It is a shell script without external commands, because it runs four times for each pod.
"""

import asyncio
import json
import os
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from windlass import NetworkDriverError, RuntimeDriverError
from windlass.aio import first, readable
from windlass.plugin.hostfs.files import write_atomically

NAME = "windlass"
PLACEHOLDER_IP = "127.0.0.1"
FIFOS = "/run/windlass-cni-"
"""The start of the FIFOs' paths. The pod's UID follows."""
MAX_REQUEST_BYTES = 4096
"""One write of this size to a FIFO is atomic."""
CONFIGURATION = json.dumps({"cniVersion": "0.3.1", "name": NAME, "plugins": [{"type": NAME}]})
_RESULT_FORMAT = '{"cniVersion": "0.3.1", "interfaces": [{"name": "%s", "sandbox": "pod"}], "ips": %s}'
# `uninstall` recognizes the script by its exact text, also if another release has written it.
PLUGIN = rf"""#!/bin/sh
# The CNI plugin of Windlass. The host agent attaches pods itself, and also enables their loopback interfaces.
case $CNI_COMMAND in
VERSION) echo '{{"cniVersion": "0.3.1", "supportedVersions": ["0.3.1"]}}' ;;
ADD)
    uid=${{CNI_ARGS##*K8S_POD_UID=}}
    fifo={FIFOS}${{uid%%;*}}
    ips='[{{"version": "4", "interface": 0, "address": "{PLACEHOLDER_IP}/8"}}]'
    if [ "$CNI_IFNAME" != lo ] && [ -p "$fifo.request" ]; then
        printf '%s %s' "$CNI_CONTAINERID" "$CNI_NETNS" 1<>"$fifo.request"
        read -r ips <"$fifo.response" && [ -n "$ips" ] || exit
    fi
    printf '{_RESULT_FORMAT}\n' "$CNI_IFNAME" "$ips" ;;
esac
"""
Attach = Callable[[str, str], Awaitable[Sequence[str]]]


def files(bin_dir: Path, conf_dir: Path) -> dict[Path, str]:
    """Return the plugin's files. containerd also runs `loopback`, and uses the first configuration by name."""
    return {bin_dir / NAME: PLUGIN, bin_dir / "loopback": PLUGIN, conf_dir / f"00-{NAME}.conflist": CONFIGURATION}


def directories(config: Mapping[str, Any]) -> tuple[Path, Path] | None:
    """Return where the user wants the plugin and its configuration installed, if anywhere."""
    if "cni_conf_dir" not in config:
        return None
    return Path(config.get("cni_bin_dir", "/opt/cni/bin")), Path(config["cni_conf_dir"])


def install(bin_dir: Path, conf_dir: Path) -> None:
    """Add the plugin to another program's directories. An existing `loopback` is kept. Raises OSError."""
    for path, content in files(bin_dir, conf_dir).items():
        if NAME in path.name or not path.exists():
            # Synced, because a `loopback` that a power failure has emptied would be kept.
            write_atomically(path, content, mode=0o755 if content == PLUGIN else 0o644, sync=True)


def uninstall(bin_dir: Path, conf_dir: Path) -> None:
    """Remove what `install` wrote. Raises OSError."""
    for path, content in files(bin_dir, conf_dir).items():
        if path.is_file() and path.read_bytes() == content.encode():
            path.unlink()


@contextmanager
def _fifo(path: Path) -> Iterator[int]:
    """Create a FIFO and open both of its ends, so that the plugin reads the end of the file if the agent exits."""
    path.unlink(missing_ok=True)  # left by a killed agent
    os.mkfifo(path, 0o600)
    descriptor = os.open(path, os.O_RDWR | os.O_NONBLOCK)
    try:
        yield descriptor
    finally:
        path.unlink(missing_ok=True)
        os.close(descriptor)


async def run_attached(run: Callable[[], Awaitable[str]], pod_uid: str, attach: Attach) -> str:
    """Await the run of a sandbox, and attach it when the plugin reports it.

    Another plugin never does. Raises OSError.
    """
    failures: list[NetworkDriverError] = []
    with _fifo(Path(f"{FIFOS}{pod_uid}.response")) as response, _fifo(Path(f"{FIFOS}{pod_uid}.request")) as request:
        running = asyncio.ensure_future(run())
        try:
            await first(running, _serve(request, response, attach, failures))
        except RuntimeDriverError:
            if failures:
                raise failures[0] from None
            raise
        return running.result()


async def _serve(request: int, response: int, attach: Attach, failures: list[NetworkDriverError]) -> None:
    """Respond to the plugin. A failure makes the plugin fail, so that the runtime and the driver undo the run."""
    while True:
        await readable(request)
        sandbox_id, _, netns_path = os.fsdecode(os.read(request, MAX_REQUEST_BYTES)).partition(" ")
        try:
            line = json.dumps([_address(ip) for ip in await attach(sandbox_id, netns_path)])
        except NetworkDriverError as error:
            failures.append(error)
            line = ""
        os.write(response, f"{line}\n".encode())


def _address(ip: str) -> dict[str, Any]:
    version, bits = ("6", 128) if ":" in ip else ("4", 32)
    return {"version": version, "interface": 0, "address": f"{ip}/{bits}"}
