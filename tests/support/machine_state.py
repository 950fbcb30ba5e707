"""Keeps the user's settings away from the tests, and so from every program that they start."""

import os
import re
import time
from contextlib import contextmanager

import pytest

SETTINGS = re.compile(
    r"(?i:\w+_proxy)|(KUBE|HELM_|DOCKER_|COMPOSE_|RESTIC_|AWS_|PIP_|UV_|GIT_|XDG_|SUDO_|SSH_|LC_|WATCHDOG_|WINDLASS_)\w*"
    r"|NOTIFY_SOCKET|LANGUAGE|NO_COLOR|FORCE_COLOR|COLUMNS|LINES|EDITOR|VISUAL|PAGER|CDPATH"
)
OF_THE_TESTS = re.compile(
    r"WINDLASS_(ALL_FEATURES|EXAMPLES_FACTOR|FORK_SERVER|MADE_UP|ORACLE_\w+|SEEDS?|SINGLE_PROCESS|STALLS|STRIKES)"
)
FIXED = {"TZ": "UTC", "LANG": "C.UTF-8", "GIT_CONFIG_NOSYSTEM": "1", "PIP_CONFIG_FILE": os.devnull}
FIXED["WINDLASS_COMPOSE_NEW_VOLUMES"] = "true"  # or `up` would depend on the state of this machine's Docker
FIXED["WINDLASS_DISK_WARNING"] = "0"  # or `why` would depend on the free space of this machine
FASTER = {"SSL_CERT_FILE": os.devnull, "OPENBLAS_NUM_THREADS": "1"}
"""Each process would otherwise parse the system's CAs twice when it imports aiohttp, and start threads for numpy."""
REAL_ENVIRONMENT = dict(os.environ)
"""For a command that downloads packages, and so needs the user's proxy and mirrors."""


@contextmanager
def neutral_settings(home):
    """Run a block as a new user with the umask 022."""
    umask = os.umask(0o022)
    try:
        with pytest.MonkeyPatch.context() as patch:
            for name in list(os.environ):
                if SETTINGS.fullmatch(name) and not OF_THE_TESTS.fullmatch(name):
                    patch.delenv(name)
            for name, value in {**FIXED, **FASTER, "HOME": str(home)}.items():
                patch.setenv(name, value)
            time.tzset()
            yield
    finally:
        os.umask(umask)
        time.tzset()
