"""The provider `lexicon`, for the vendors of dns-lexicon.

Their modules run in a process of their own (`lexicon_process.py`). They set no timeouts, print and log what they send,
and some take credentials from the environment, the home directory or a cloud's metadata service.
"""

import base64
import json
import os
import re
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from windlass_dns.provider import ProviderError, Record, Zone

TIMEOUT_SECONDS = 90
PROGRAM = "import sys; sys.path += sys.argv[1:]; from windlass_dns.providers.lexicon_process import main; main()"
ENVIRONMENT = {
    "HOME": os.devnull,
    "NETRC": os.devnull,
    "BOTO_CONFIG": os.devnull,
    "AWS_EC2_METADATA_DISABLED": "true",
}
UNSUPPORTED = {
    "auto": "name the vendor itself",
    "ddns": "use the provider rfc2136",
    "localzone": "it edits a file on the manager's machine",
    "namecheap": (
        "its API can only replace the whole zone, which turns off dynamic DNS records and undoes concurrent changes. "
        "Move the zone, or delegate a subdomain, to another vendor"
    ),
    "oci": "it reads credentials from the manager's machine",
    "transip": "it reads its key from the manager's machine",
}
HETZNER_CONSOLE_TOKEN_LENGTH = 32


class Lexicon:
    """Sends each call to the process, which starts with the first one and runs until `close`."""

    def __init__(self, zone: Zone) -> None:
        vendor = zone.require("vendor")
        if not re.fullmatch(r"[a-z][a-z0-9]*", vendor):
            raise ProviderError("the option vendor must be the name of one of lexicon's providers, such as cloudflare")
        if vendor in UNSUPPORTED:
            raise ProviderError(f"the vendor {vendor} is not supported: {UNSUPPORTED[vendor]}")
        options = {key: value for key, value in zone.options.items() if key != "vendor"}
        if any(value.startswith("file::") for value in options.values()):
            raise ProviderError("an option cannot name a file: put its content into the Secret, after base64::")
        options = _adjusted(vendor, options)
        self._settings = {"vendor": vendor, "domain": zone.domain, "ttl": zone.ttl_seconds, "options": options}
        self._process: subprocess.Popen[str] | None = None

    def list_records(self, name: str) -> list[Record]:
        """Return the records of one name."""
        return [Record(*found) for found in self._call(name=name)]

    def change_records(self, remove: Sequence[Record], add: Sequence[Record]) -> None:
        """Remove and add records, one request at a time."""
        self._call(remove=remove, add=add)

    def close(self) -> None:
        """End the process."""
        process, self._process = self._process, None
        if process is not None:
            with suppress(OSError), process:
                process.kill()

    def _call(self, **request: Any) -> Any:
        line = self._send(json.dumps({**self._settings, **request, "timeout": TIMEOUT_SECONDS}))
        if not line:
            self.close()
            raise ProviderError(f"lexicon exited, or {self._settings['vendor']} took more than {TIMEOUT_SECONDS} s")
        response = json.loads(line)
        if "error" in response:
            raise ProviderError(response["error"], retry_after_seconds=response["retry_after"])
        return response["records"]

    def _send(self, line: str) -> str:
        if self._process is None:
            self._process = subprocess.Popen(  # noqa: S603
                [sys.executable, "-I", "-c", PROGRAM, *filter(None, sys.path)],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.DEVNULL,
                env=ENVIRONMENT,
                cwd="/",
                text=True,
            )
        return _exchange(self._process, line)


def _adjusted(vendor: str, options: dict[str, str]) -> dict[str, str]:
    """Return the options for a vendor's module. Reject those that would make it use an API that is not supported."""
    if vendor == "hetzner" and len(options.get("auth_token", "")) == HETZNER_CONSOLE_TOKEN_LENGTH:
        raise ProviderError("auth_token is for Hetzner's retired DNS Console: create an API token in Hetzner Console")
    if vendor == "gandi":
        if options.get("api_protocol", "rest") != "rest":
            raise ProviderError("only Gandi's LiveDNS is supported: remove the option api_protocol")
        return options | {"api_protocol": "rest"}
    account = options.get("auth_service_account_info", "")
    if vendor == "googleclouddns" and account.startswith("{"):  # the key's file, as Google issues it
        return options | {"auth_service_account_info": f"base64::{base64.b64encode(account.encode()).decode()}"}
    return options


def _exchange(process: subprocess.Popen[str], line: str) -> str:
    """Return the response to a line, or '' if the process has exited."""
    if process.stdin is None or process.stdout is None:
        return ""
    try:
        print(line, file=process.stdin, flush=True)
    except OSError:
        return ""
    return process.stdout.readline()
