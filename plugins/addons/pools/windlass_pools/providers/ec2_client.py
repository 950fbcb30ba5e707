"""Builds boto3's client for EC2 from a pool's own settings and Secret.

By default, boto3 looks for credentials and endpoints in the environment, in `~/.aws` and at the instance metadata
address. A pool must not spend from an account that the control plane happens to have access to.
"""

import logging
import os
from collections.abc import Mapping
from typing import Any

from windlass import ConfigError

KEY_ID = "AWS_ACCESS_KEY_ID"
SECRET_KEY = "AWS_SECRET_ACCESS_KEY"  # noqa: S105
SESSION_TOKEN = "AWS_SESSION_TOKEN"  # noqa: S105
CLIENT_OPTIONS = {
    # With these, one call takes at most about 65 seconds.
    "connect_timeout": 5,
    "read_timeout": 15,
    "retries": {"mode": "standard", "total_max_attempts": 3},
    "defaults_mode": "standard",  # `auto` would query the instance metadata
    "ignore_configured_endpoint_urls": True,
}
WITHOUT_MACHINE_FILES = {
    "profile": (None, None, None, None),
    "config_file": (None, None, os.devnull, None),
    "credentials_file": (None, None, os.devnull, None),
    "csm_enabled": (None, None, False, None),
}
"""botocore's session variables: the key in the file, the environment variable, the default, and a converter."""


def build_client(settings: Mapping[str, Any], credentials: Mapping[str, str]) -> Any:
    """Return the client. Raises ConfigError if boto3 or the credentials are missing."""
    uses_machine = settings["use_machine_credentials"]
    if uses_machine and credentials:
        raise ConfigError("set either spec.provider.secretName or the setting useMachineCredentials, not both")
    keys = {} if uses_machine else _keys(credentials)
    try:
        import boto3  # noqa: PLC0415
        from botocore.config import Config  # noqa: PLC0415
        from botocore.session import Session  # noqa: PLC0415
    except ImportError as error:
        raise ConfigError(
            f"the provider ec2 needs boto3 ({error}). Install the extension again with its extra, as in "
            "`windlass plugins install --cluster 'WINDLASS_CLONE/plugins/addons/pools[ec2]'`"
        ) from error
    _hide_requests_from_log()
    core = Session(session_vars=None if uses_machine else WITHOUT_MACHINE_FILES)
    session = boto3.Session(botocore_session=core, region_name=settings["region"], **keys)
    return session.client("ec2", endpoint_url=settings.get("endpoint_url"), config=Config(**CLIENT_OPTIONS))


def _keys(credentials: Mapping[str, str]) -> dict[str, str]:
    """Return boto3's arguments. A value from a file often ends with a newline."""
    values = {key: credentials.get(key, "").strip() for key in (KEY_ID, SECRET_KEY, SESSION_TOKEN)}
    if not (values[KEY_ID] and values[SECRET_KEY]):
        raise ConfigError(
            f"spec.provider.secretName must name a Secret in kube-system with the keys {KEY_ID} and {SECRET_KEY}. "
            "To use the control plane's own role or profile instead, set useMachineCredentials"
        )
    return {key.lower(): value for key, value in values.items() if value}


def _hide_requests_from_log() -> None:
    """At the level debug, botocore logs each request, with the join token and the session token."""
    logger = logging.getLogger("botocore")
    logger.setLevel(max(logger.getEffectiveLevel(), logging.INFO))
