"""Substitute variables: `$NAME`, `${NAME}`, and `${NAME:-default}` with the operators `-`, `+` and `?`."""

import re
from collections.abc import Mapping

from windlass_compose.loading.session import Session, shown

_NAME = "[_a-zA-Z][_a-zA-Z0-9]*"
_REFERENCE = re.compile(rf"\$(?:(?P<dollar>\$)|(?P<bare>{_NAME})|\{{(?:(?P<name>{_NAME})(?P<operator>\}}|:?[-+?]))?)")
# Compose does not look at the character after an opening brace, so `{}` counts as an opening brace alone.
_BRACE = re.compile(r"\{.?|\}|\n")
_MAX_NESTING = 32
_INVALID = "invalid variable reference; write ${NAME} or ${NAME:-default}, or $$ for a literal dollar sign"


def interpolate(text: str, variables: Mapping[str, str], session: Session, depth: int = 0) -> str:
    """Return the text with its variables substituted. Raises ValueError."""
    if depth > _MAX_NESTING:
        raise ValueError(f"variables are nested deeper than {_MAX_NESTING} levels")
    parts = []
    offset = 0
    while found := _REFERENCE.search(text, offset):
        parts.append(text[offset : found.start()])
        offset = found.end()
        if found["dollar"]:
            value = "$"
        elif found["bare"] or found["operator"] == "}":
            value = _value(found["bare"] or found["name"], variables, session)
        elif found["operator"]:
            end = _closing_brace(text, offset, session)
            value = _operate(found, text[offset:end], variables, session, depth)
            offset = end + 1
        else:
            raise ValueError(_INVALID)
        session.charge(characters=len(value))
        parts.append(value)
    return "".join(parts) + text[offset:]


def _value(name: str, variables: Mapping[str, str], session: Session) -> str:
    if name not in variables:
        session.unset.append(name)
        session.warn(f"the variable {shown(name)} is not set, and is replaced with an empty string; {_advice(session)}")
    return variables.get(name, "")


def _operate(found: re.Match[str], operand: str, variables: Mapping[str, str], session: Session, depth: int) -> str:
    name = found["name"]
    operator = found["operator"]
    value = variables.get(name, "")
    is_present = bool(value) if operator.startswith(":") else name in variables
    # `+` uses its operand if the variable is present, and `-` and `?` if it is not.
    uses_operand = is_present if operator.endswith("+") else not is_present
    if not uses_operand:
        return value
    replacement = interpolate(operand, variables, session, depth + 1)
    if operator.endswith("?"):
        reason = f" ({shown(replacement)})" if replacement else ""
        raise ValueError(f"the required variable {shown(name)} has no value{reason}; {_advice(session)}")
    return replacement


def _closing_brace(text: str, offset: int, session: Session) -> int:
    """Return the index of the brace that closes a reference. Without a balanced one, it is the last on the line."""
    open_braces = 1
    end = len(text)
    for found in _BRACE.finditer(text, offset):
        session.charge(nodes=1)
        if found[0] == "\n":
            end = found.start()
            break
        open_braces += -1 if found[0] == "}" else 1
        if open_braces == 0:
            return found.start()
    last = text.rfind("}", offset, end)
    if last < 0:
        raise ValueError(_INVALID)
    return last


def _advice(session: Session) -> str:
    if session.source.files is None:
        return "the server has no variables, so write the value into the file or use `windlass apply -f FILE`"
    return "set it in the environment or in .env"
