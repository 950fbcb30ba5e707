"""Turns restic's failures into a reason and advice.

restic has exit codes for its failures only since 0.17, so they are recognized by its messages.
"""

import re

from windlass import WindlassError

MAX_DETAIL_CHARACTERS = 400
INCOMPLETE_EXIT_CODE = 3

ADVICE = {
    "Full": "there is no space left. Free or add space, or keep fewer backups",
    "WrongPassword": "the password is wrong. Put the repository's password into its Secret",
    "Locked": "the repository is locked by another operation. The lock of a lost machine expires after 30 minutes",
    "Untrusted": "the server's identity cannot be verified. Check known_hosts or ca.crt in the repository's Secret",
    "Denied": "access is denied. Check the credentials in the repository's Secret, and the repository's permissions",
    "Unreachable": "the repository is unreachable. Check its URL, its server and the network",
    "NotARepository": "there is no repository at this URL. A directory must be mounted on every machine",
    "Damaged": "the repository is damaged. Run `restic check` on it",
    "Incomplete": "some files could not be read, so the backup is not used. Check the volume's disk. "
    "An NFS server must export it with no_root_squash",
    "Unreadable": "some snapshots cannot be read, so the latest backups are unknown. "
    "Repair these files, or move them out of the repository",
    "Failed": "restic failed",
}

# The first match wins: restic asks "Is there a repository" after any failure to read the repository's config.
PATTERNS = {
    "Full": r"no space left|quota ?exceeded|minimum free drive|insufficient storage",
    "WrongPassword": r"wrong password or no key found",
    "Locked": r"repository is already locked",
    "Untrusted": r"host key verification failed|x509: ",
    "Denied": r"permission denied|access denied|access key id|signature we calculated|read-only file system",
    "Unreachable": r"connection (refused|reset|timed out|closed|lost)|no such host|no route to host|is unreachable"
    r"|i/o timeout|could not resolve|unable to start the sftp session|dial tcp",
    "NotARepository": r"config.*(no such file|does not exist)",
    "Damaged": r"repository contains errors|ciphertext verification failed|not found in (repository|index)|invalid data"
    r"|nonce is invalid",
}


class ResticError(WindlassError):
    """A failed operation on a repository. `reason` is a CamelCase word. The message has no credentials."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason = reason


def failure(reason: str, detail: str) -> ResticError:
    """Return the error with the advice for `reason`, followed by the printable part of `detail`."""
    printable = "".join(character if character.isprintable() else " " for character in detail)
    return ResticError(reason, f"{ADVICE[reason]} ({printable.strip()[:MAX_DETAIL_CHARACTERS]})")


def classify(exit_code: int, printed: str) -> ResticError:
    """Return the error for a restic that exited with `exit_code` and wrote `printed` to its standard error."""
    lines = printed.strip().splitlines() or [f"exit code {exit_code}"]
    if exit_code == INCOMPLETE_EXIT_CODE:
        return failure("Incomplete", lines[0])
    for reason, pattern in PATTERNS.items():
        for line in lines:
            if re.search(pattern, line, re.IGNORECASE):
                return failure(reason, line)
    fatal = [line for line in lines if "Fatal" in line]
    return failure("Failed", " ".join(fatal or lines[-3:]))


def is_retrying_in_vain(printed: str) -> bool:
    """Return whether restic retries what only a person can fix. Since 0.17 it would go on for 15 minutes."""
    return "retrying after" in printed and classify(1, printed).reason in ("Full", "Untrusted", "Denied")
