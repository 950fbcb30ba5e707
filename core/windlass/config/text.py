"""Decode the text files that users write: manifests, configuration, token files and kubeconfigs.

Editors and shells save the same text in several ways. Notepad adds a byte order mark, `>` in Windows PowerShell writes
UTF-16, and Git may check files out with CRLF. Every reader of such a file goes through this module, so that all of
these forms give the same result. A command passes a file that may have secrets through `decrypted` first.
"""

import io
import json
import re
from pathlib import Path

from windlass.errors import ConfigError, WindlassError

MAX_BYTES = 16 << 20
_PASTED = (
    (r"(?m)^```", "remove the Markdown code fence"),
    (r"\u00a0", "replace the no-break space (U+00A0) with an ordinary space"),
    (r"[\u2018\u2019\u201c\u201d]", "replace the typographic quotes with straight ones"),
)
_BOM = "\ufeff"
_DOS_END_OF_FILE = "\x1a"
_CIPHERTEXT_STARTS = (b"ENC[AES256_GCM,", b"RU5DW0FFUzI1Nl9HQ00s", b"VOQ1tBRVMyNTZfR0NN", b"TkNbQUVTMjU2X0dDTSxk")
"""How sops begins a value: as text, and in base64 at each of the three offsets."""
KEEP_ENCRYPTED = "windlass.dev/keep-encrypted"
"""The annotation of an object that is meant to be stored with sops' ciphertext."""


class EncodingError(WindlassError):
    """Bytes are not text in a supported encoding. The message names the line and the fix."""


def decode_text(data: bytes) -> str:
    """Decode UTF-8, UTF-16 or UTF-32. Return text with LF line endings and no byte order marks.

    The first bytes determine the encoding, by the rule of JSON and YAML. Legacy encodings are not guessed, because a
    wrong guess would silently change a name or a password. Raises EncodingError.
    """
    try:
        text = io.TextIOWrapper(io.BytesIO(data), json.detect_encoding(data)).read()
    except UnicodeDecodeError as error:
        line = error.object[: error.start].decode(error.encoding).count("\n") + 1
        problem = f"byte 0x{error.object[error.start]:02x} is not valid {error.encoding.upper()}"
        raise EncodingError(f"line {line}: {problem}; save the file as UTF-8") from None
    if "\0" in text:
        line = text.count("\n", 0, text.index("\0")) + 1
        raise EncodingError(f"line {line}: found a NUL byte; the file is binary or mixes encodings; save it as UTF-8")
    # `cat a b` leaves the second file's mark at the start of a line.
    return text.lstrip(_BOM).replace(f"\n{_BOM}", "\n").removesuffix(_DOS_END_OF_FILE)


def may_have_ciphertext(data: bytes) -> bool:
    """Return whether sops' ciphertext may be in a file, also as base64. It is quick, and imports nothing."""
    joined = data.translate(None, b"\0 \t\r\n")  # for UTF-16 and wrapped base64
    return any(start in joined for start in _CIPHERTEXT_STARTS)


def is_encrypted(data: bytes) -> bool:
    """Return whether a file is text with a value that sops has encrypted."""
    if not may_have_ciphertext(data):
        return False
    from windlass.config.sops import has_ciphertext  # noqa: PLC0415 - it imports subprocess

    try:
        return has_ciphertext(decode_text(data))
    except EncodingError:  # such as an archive that contains an encrypted file
        return False


def decrypted(name: str, data: bytes) -> bytes:
    """Return a file's content, which the `sops` program decrypts if it is encrypted. Blocks, and is for commands only.

    Raises ConfigError, whose message starts with `name`.
    """
    if not is_encrypted(data):
        return data
    from windlass.config.sops import decrypt  # noqa: PLC0415 - as above

    return decrypt(name, decode_text(data))


def read_start(path: Path, max_bytes: int) -> bytes:
    """Return at most so many bytes of a file, which may be a pipe or a device without an end. Raises OSError."""
    with path.open("rb") as file:
        return file.read(max_bytes)


def read_text(path: Path, description: str) -> str:
    """Read and decode a file. Raises ConfigError, whose message starts with `description` and the path."""
    try:
        content = read_start(path, MAX_BYTES + 1)
        if len(content) > MAX_BYTES:
            raise ConfigError(f"{description} {path}: the file is larger than {MAX_BYTES >> 20} MiB")
        return decode_text(content)
    except OSError as error:
        raise ConfigError(f"{description} {path}: {error.strerror}") from error
    except EncodingError as error:
        raise ConfigError(f"{description} {path}: {error}") from error


def paste_hint(text: str, line: int) -> str:
    """Return a suffix for a syntax error on a line, counted from 1, if copying from a web page may explain it."""
    nearby = "\n".join(text.split("\n", line)[max(line - 2, 0) : line])  # parsers often notice one line late
    return next((f"; {hint}" for pattern, hint in _PASTED if re.search(pattern, nearby)), "")
