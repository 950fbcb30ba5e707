"""The scenarios' images, built from this machine's static busybox."""

import subprocess
import tarfile
from functools import cache

from tests.support.saved_images import Saved, entry, folder, layer
from windlass.testing.dockerd import busybox_path

BUSYBOX = "localhost/busybox:1"
PASSWD = "root:x:0:0::/root:/bin/sh\napp:x:1000:1001::/home/app:/bin/sh\n"
GROUP = "root:x:0:\napp:x:1001:\nextra:x:1002:app\n"
PROGRAMS = {
    # Add a line to the service's log, and to that of the project.
    "say": '[ -d /out ] || exit 0; umask 0; echo "$NAME" "$@" >>/out/all; echo "$@" >>"/out/$NAME"',
    "idle": "trap 'say stop $V; exit 0' TERM; say start $V $BUILD; while :; do sleep 3600 & wait; done",
    # As `idle`, but exit with the status that the host puts into out/NAME.exit.
    "mortal": """trap 'say stop $V; exit 0' TERM; say start $V
        until [ -s /out/$NAME.exit ]; do sleep 0.3; done
        read status </out/$NAME.exit; rm /out/$NAME.exit; say exit $status; exit $status""",
    "await": 'until [ -e "$1" ]; do sleep 0.3; done',
    # Print how often the service has called this.
    "attempt": "echo >>/out/$NAME.attempts; wc -l </out/$NAME.attempts",
    "try": 'if sh -c "$1" >/dev/null 2>&1; then echo "allowed: $1"; else echo "denied: $1"; fi',
    "modes": """find "$@" | sort | xargs stat -c '%n %A %u:%g'""",
    "serve": 'mkdir -p /tmp/www; echo ${2:-$NAME} $V >/tmp/www/index.html; httpd -p "${1:-80}" -h /tmp/www',
    "fetch": 'timeout 3 wget -q -O - "http://$1" 2>/dev/null',
    "reach": 'for to; do until page=$(fetch $to); do sleep 0.5; done; echo "$to is $page"; done',
    # Call it only after another client has reached the server.
    "miss": 'for to; do while fetch $to >/dev/null; do sleep 0.5; done; echo "$to is unreachable"; done',
}


@cache
def _layer():
    busybox = busybox_path()
    applets = set(subprocess.check_output([busybox, "--list"], text=True).split()) - {"busybox"}
    return layer(
        *map(folder, ("bin", "etc", "root", "home")),
        folder("tmp", 0o1777),
        entry("bin/busybox", busybox.read_bytes(), mode=0o755),
        *(entry(f"bin/{name}", kind=tarfile.SYMTYPE, link="busybox") for name in sorted(applets)),
        *(entry(f"bin/{name}", f"#!/bin/sh\n{text}\n".encode(), mode=0o755) for name, text in PROGRAMS.items()),
        *(entry(name, kind=tarfile.DIRTYPE, mode=0o750, uid=1000) for name in ("home/app", "seeded")),
        entry("seeded/file", b"from the image\n", uid=1000),
        entry("etc/passwd", PASSWD.encode()),
        entry("etc/group", GROUP.encode()),
    )


def image(name, config):
    """Return an image that runs `idle`. Images with different names have different IDs."""
    settings = {"Cmd": ["idle"], "Labels": {"name": name}, **config, "Env": ["PATH=/bin", *config.get("Env", ())]}
    return Saved([_layer()], [name], settings)
