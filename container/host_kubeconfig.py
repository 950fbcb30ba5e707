#!/opt/windlass/bin/python
"""Wait until the cluster is ready, and print the administrator's kubeconfig for use on the container's host."""

import sys
import time
from urllib.parse import urlsplit

import yaml
from machine import DATA_DIR, READY

TIMEOUT_SECONDS = 300
POLL_SECONDS = 0.1


def for_host(kubeconfig: str) -> str:
    """Return a kubeconfig whose server is the published port. The server's certificate has the loopback address."""
    config = yaml.safe_load(kubeconfig)
    for entry in config["clusters"]:
        port = urlsplit(entry["cluster"]["server"]).port
        entry["cluster"]["server"] = f"https://127.0.0.1:{port}"
    return yaml.safe_dump(config)


def main() -> None:
    """Exit with 1 if the cluster does not become ready."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not READY.exists():
        if time.monotonic() > deadline:
            sys.exit(f"error: the cluster is not ready after {TIMEOUT_SECONDS} s; see `docker logs`")
        time.sleep(POLL_SECONDS)
    sys.stdout.write(for_host((DATA_DIR / "admin.kubeconfig").read_text()))


if __name__ == "__main__":
    main()
