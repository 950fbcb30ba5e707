"""Everything that calls Apprise. As a program, it reads lines with a URL and a message, and prints each result."""

import json
import logging
import re
import signal
import sys
from logging.handlers import BufferingHandler
from urllib.parse import unquote

from apprise import Apprise, AppriseAsset

from windlass import Obj, WindlassError
from windlass_notify.delivery import PARTIAL, TIMEOUT_SECONDS, cause_in

LOCAL_SCHEMES = re.compile(
    r"(blink1|cupss?|dbus|fcm|gio|glib|gnome|kde|macosx|qt|syslog|vapid|windows)\s*:", re.IGNORECASE
)
"""These use the machine's desktop, devices, sockets or key files."""
FORBIDDEN_OPTIONS = re.compile(r"[?&;][\s+]*(template|keyfile|subfile|pgp\w*|wkd|optional)[\s+]*=", re.IGNORECASE)
"""These read or write files, except for `optional`, which reports a failure as a success."""
PLAIN = {"email", "custom_json", "custom_form", "custom_xml", "ntfy", "gotify"}
"""Apprise's modules for the services that know no mentions, and show text as it is."""
MARKDOWN = {"discord", "fluxer", "guilded", "mattermost", "revolt", "slack", "zulip"}
"""Those that render what Apprise sends as plain text."""
MAX_BODY_LENGTH = 1700
"""Discord rejects more than 2,000 characters, with the title."""
_ACTIVE = re.compile(r"@|<|\](?=\()")


def load(url: str) -> Apprise:
    """Return Apprise with one service. Raises WindlassError, without the URL in it."""
    found = LOCAL_SCHEMES.match(url)
    if found:
        raise WindlassError(f"{found[1]}:// would use the manager's own machine; choose a service on the network")
    found = FORBIDDEN_OPTIONS.search(unquote(url))
    if found:
        raise WindlassError(f"the option {found[1]} is not supported; remove it from the URL")
    logging.getLogger("apprise").propagate = False  # its errors quote the URL
    asset = AppriseAsset(app_id="Windlass", app_desc="Windlass", async_mode=False, interpret_emojis=False)
    # Given a string, `Apprise.add` would split it into several URLs.
    service = None if re.search(r"\s", url) else Apprise.instantiate(url, asset=asset)
    if service is None:
        raise WindlassError(
            "Apprise does not accept the URL; give one such as mailtos://USER:PASSWORD@HOST, or for a webhook "
            "json:// or jsons:// instead of http:// or https://, with spaces and special characters percent-encoded"
        )
    return Apprise(service, asset=asset)


def body_for(module: str, lines: list[str]) -> str:
    """Return the text of a message in a form that a service does not interpret."""
    body = "\n".join(lines)
    if module in PLAIN:
        return body
    body = _ACTIVE.sub("\\g<0>\N{ZERO WIDTH SPACE}", body)[:MAX_BODY_LENGTH]  # mentions, tags and links
    return "```\n" + body.replace("`", "'") + "\n```" if module in MARKDOWN else body


def send(url: str, message: Obj) -> str:
    """Send a message, and return why that failed, or ''. Blocks."""
    handler = BufferingHandler(sys.maxsize)
    logger = logging.getLogger("apprise")
    logger.addHandler(handler)
    logger.setLevel(logging.DEBUG)  # only its log has the cause
    try:
        apprise = load(url)
        body = body_for(type(apprise[0]).__module__.split(".")[2], message["lines"])
        if apprise.notify(body, message["title"], message["type"], body_format="text"):
            return ""
    except WindlassError as error:
        return str(error)
    finally:
        logger.removeHandler(handler)
    logged = [(record.levelno, record.getMessage()) for record in handler.buffer]
    if any(level == logging.INFO and text.startswith("Sent ") for level, text in logged):
        return PARTIAL
    return cause_in("\n".join(text for level, text in logged if level > logging.INFO or "Exception" in text[:30]))


if __name__ == "__main__":
    for line in sys.stdin:
        signal.alarm(2 * TIMEOUT_SECONDS)  # in case the manager is killed
        print(send(*json.loads(line)), flush=True)  # noqa: T201
