"""The URLs of repositories, and the keys of their Secrets.

Only three of restic's backends are accepted. Others, such as `rclone:`, run programs that the URL names.
"""

import re
from dataclasses import dataclass

PASSWORD = "password"  # noqa: S105 - a key of the Secret
SSH_KEY = "ssh-privatekey"
KNOWN_HOSTS = "known_hosts"
CA = "ca.crt"
S3_VARIABLES = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_DEFAULT_REGION")
SECRET_KEYS = (PASSWORD, SSH_KEY, KNOWN_HOSTS, CA, *S3_VARIABLES)
MAX_URL_CHARACTERS = 1024

# Without its keys, restic would look for the machine's own cloud credentials.
REQUIRED_KEYS = {
    "directory": (PASSWORD,),
    "sftp": (PASSWORD, SSH_KEY, KNOWN_HOSTS),
    "s3": (PASSWORD, *S3_VARIABLES[:2]),
}

_USER = r"(?P<user>\w[\w.-]*)"
_NAME = r"\w[\w.-]*"
_HOST = rf"(?P<host>{_NAME}|\[[0-9a-fA-F:]+\])"
_PORT = r"(:(?P<port>\d{1,5}))?"
_PATH = r"[\w./+=-]+"
_FORMS = (
    ("directory", r"/.+"),
    ("sftp", rf"sftp://{_USER}@{_HOST}{_PORT}/{_PATH}"),
    ("sftp", rf"sftp:{_USER}@(?P<host>{_NAME}):{_PATH}"),
    ("s3", rf"s3:(https?://)?{_HOST}{_PORT}/\w{_PATH}"),
)


@dataclass(frozen=True)
class Location:
    """A parsed URL. `backend` is `directory`, `sftp` or `s3`."""

    backend: str
    user: str = ""
    host: str = ""
    port: str = ""


def parse_url(url: str) -> Location:
    """Parse the URL of a repository. Raises ValueError, without the URL, which may have a password in it."""
    if len(url) <= MAX_URL_CHARACTERS and url.isprintable():
        for backend, form in _FORMS:
            found = re.fullmatch(form, url, re.ASCII)
            if found:
                return Location(backend, **found.groupdict(""))
    raise ValueError(
        "must be /DIRECTORY, sftp:USER@HOST:/PATH, sftp://USER@HOST:PORT//PATH or s3:https://HOST/BUCKET/PATH, "
        "without a password"
    )
