"""Names on a server that is itself rclone. Pure.

`rclone serve` takes one rare quotation mark for its escape character. It stores and lists a single one as two, and
then finds the file only under that name. Before a character that rclone uses as a replacement, the mark stays single.
"""

import re

QUOTE = "\N{SINGLE HIGH-REVERSED-9 QUOTATION MARK}"
_SINGLE = re.compile(f"{QUOTE}(?![\u2400-\u241f\u2421\uff0f])")


def quoted(path: str) -> str:
    """Return the path that such a server has for a program's."""
    return _SINGLE.sub(2 * QUOTE, path)


def unquoted(name: str) -> str:
    """Return the program's name for one in such a server's listing."""
    return name.replace(2 * QUOTE, QUOTE)
