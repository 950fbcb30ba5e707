"""Environment variables that are missing, or do not have the value that was meant."""

import base64
import re
from contextlib import suppress
from dataclasses import replace
from difflib import SequenceMatcher

from windlass.apis.resources import CONFIGMAPS, SERVICES
from windlass_diagnosis.causes.cause import Cause
from windlass_diagnosis.causes.settings import Settings, Value, sources_of, variable_title
from windlass_diagnosis.causes.signs import ErrorLine

ADD = "Add it to the container's `env`. A ConfigMap or Secret in `envFrom` can also supply it."
_USED = re.compile(
    r"\$\{?(?!HOME|HOSTNAME|PATH|PWD|RANDOM|SECONDS|UID|USER|JOB_|KUBERNETES_)([A-Z][A-Z0-9_]{2,80})\b(?!:?[-=+])"
)
_NAME = re.compile(r"(?<![\w/.\[-])[A-Z][A-Z0-9_]{2,80}(?![\w/\]-]|\.\w)")
_CREDENTIAL = re.compile(r"PASS|PWD|TOKEN|KEY|SECRET|USER", re.IGNORECASE)
_REFERENCE = re.compile(r"\$([({]?)([A-Z_][A-Z0-9_]{1,80})")
_OF_ENVIRONMENT = re.compile(
    r"(?i:environment var|env[ -]?var|unbound variable)|parameter (?:null or )?not set|^\S*sh: "
)


async def missing(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Explain a program that lacks a variable. A name in capitals may also be a constant or the key of a dictionary."""
    log = list(settings.log)
    line = error_line.line
    next_index = len(log) - log[::-1].index(line) if line in log else 0  # after the line's last occurrence
    text = line
    if line.rstrip().endswith(":"):  # the names follow on further lines
        text = " ".join([line, *log[next_index:][:3]])
    traceback = log[:next_index][-8:]
    is_python_lookup = "KeyError" in line and any("environ[" in frame for frame in traceback)
    is_variable = bool(_OF_ENVIRONMENT.search(line)) or is_python_lookup
    names = [name for name in _NAME.findall(text) if "_" in name or re.search(rf"""['":] ?{name}['":]""", text)]
    names = [name for name in names if name not in ("ERROR", "FATAL")]
    if not names or (names[0] in settings.variables and settings.variables[names[0]].text):
        return None
    name = names[0]
    cause = _misnamed(name, settings) or await _not_imported(name, settings)
    if cause:
        return cause if is_variable or name in settings.variables else replace(cause, is_guess=True)
    fix = ADD
    if name.endswith(("_SERVICE_HOST", "_SERVICE_PORT")):
        fix = f"A Service sets it only in later pods of its namespace, so use the Service's name instead. Or: {fix}"
    is_known = all(source in settings.data for source in sources_of(settings.pod))
    return Cause(f'the variable "{name}" is not set', fix, is_guess=not (is_variable and is_known))


def unset_in_script(settings: Settings) -> Cause | None:
    """Find a variable that the command uses and the spec lacks, if the log is empty or quotes an empty value."""
    script = " ".join(settings.arguments)[:4096]
    if settings.log and not re.search(r"(?<!\S)(?:''|\"\")", settings.log[-1]):
        return None
    for name in _USED.findall(script):
        if name not in settings.variables and not re.search(rf"\b{name}=|(?:for|read(?: -r)?) {name}\b", script):
            cause = _misnamed(name, settings) or Cause(f'the variable "{name}" is not set', ADD)
            return replace(cause, is_guess=True)
    return None


def _misnamed(name: str, settings: Settings) -> Cause | None:
    """Find a variable that a program needs under another name, or in another place of the pod."""
    value = settings.variables.get(name)
    if value:
        if value.source in settings.data and value.text is None:
            because = f"the `optional` {variable_title(name, value)} is not set: that object or its key does not exist"
            return Cause(because, "Correct the name or the key, or create it.")
        return Cause(f"the {variable_title(name, value)} is empty", "Give it a value.", is_guess=value.text is None)
    for other in settings.others:
        if name in settings.variables_of(other):
            because = f'the variable "{name}" is set only for container {other.name}'
            return Cause(because, "Add it to this container too. Containers do not share variables.")
    for known, value in settings.variables.items():
        if _is_misspelled(name, re.sub(r"[.-]", "_", known[:100]).upper()):
            because = f'it needs the variable "{name}", and has only the similar {variable_title(known, value)}'
            return Cause(because, f'Rename that one, or add "{name}" to `env`.')
    return _in_source(name, settings)


def _in_source(name: str, settings: Settings) -> Cause | None:
    for source, data in settings.data.items():
        if data is None:
            because = f'the variable "{name}" is not set: the `optional` {source} does not exist'
            return Cause(because, "Correct its name, or create it.", is_guess=True)
        if name in data:
            return _only_in(name, str(source))
        if any(re.search(rf"^(?:export )?{name}=", text, re.MULTILINE) for text in data.values()):
            because = f'the variable "{name}" is only a line in a file of {source}'
            return Cause(because, "Set it in `env`. Or make each variable a key of an object in `envFrom`.")
    return None


def _is_misspelled(name: str, other: str) -> bool:
    """Compare the words that differ, since DB_HOST and DB_PORT are as alike as a typo."""
    words = name.split("_")
    other_words = other.split("_")
    own = "".join(word for word in words if word not in other_words)
    its = "".join(word for word in other_words if word not in words)
    if not own or not its:
        return name.endswith(other) or other.endswith(name)
    is_abbreviated = min(len(own), len(its)) > 3 and (own.startswith(its) or its.startswith(own))
    return is_abbreviated or SequenceMatcher(a=own, b=its).ratio() >= 0.75


async def _not_imported(name: str, settings: Settings) -> Cause | None:
    with settings.cluster.optional():
        for config_map in await settings.cluster.find(CONFIGMAPS, settings.namespace):
            if name in (config_map.get("data") or ()):
                return _only_in(name, f"ConfigMap {config_map['metadata']['name']}")
    return None


def _only_in(name: str, source: str) -> Cause:
    because = f'the variable "{name}" is not set: {source} has that key, but the container does not import it'
    return Cause(because, f"Add {source} to the container's `envFrom`.")


async def service_link(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Explain a program that reads NAME_PORT, which the node sets to a URL for each Service."""
    if settings.pod["spec"].get("enableServiceLinks") is False or "connect" in error_line.line.lower():
        return None
    with settings.cluster.optional():
        for service in await settings.cluster.find(SERVICES, settings.namespace):
            name = service["metadata"]["name"]
            variable = f"{name.upper().replace('-', '_')}_PORT"
            if f"tcp://{service['spec'].get('clusterIP')}:" in error_line.line and variable not in settings.variables:
                fix = "Set `enableServiceLinks: false` in the pod's spec, or set that variable yourself."
                return Cause(f"Service {name} sets the variable {variable} to a URL, and it expects a number", fix)
    return None


def login(_error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Find a credential that was stored wrongly. A server does not say which one it has rejected."""
    for name, value in settings.variables.items():
        if not _CREDENTIAL.search(name):
            continue
        cause = _malformed(name, value, settings) or _encoded_twice(name, value)
        if cause:
            return replace(cause, is_guess=True)
    return None


def malformed_in(line: str, settings: Settings) -> Cause | None:
    """Find a variable with a mistake that a line quotes."""
    for name, value in settings.variables.items():
        text = value.text or ""
        quotable = [text, repr(text)[1:-1], *(found[0] for found in _REFERENCE.finditer(text[:600]))]
        is_quoted = len(text) > 2 and (any(part in line for part in quotable) or line.endswith(f"'{text.rstrip()}"))
        cause = _malformed(name, value, settings) if is_quoted else None
        if cause:
            return cause
    for reference in re.findall(r"\$\((\w{1,80})\)", line):
        if reference not in settings.variables and f"$({reference})" in " ".join(settings.arguments):
            fix = "Add it to the container's `env`, or correct the name."
            return Cause(f"its command refers to $({reference}), which is not a variable of the container", fix)
    return None


def _malformed(name: str, value: Value, settings: Settings) -> Cause | None:
    """Find what is wrong with a value, whatever it is for."""
    text = value.text or ""
    title = variable_title(name, value)
    if text != text.strip() and "\n" not in text.strip():
        fix = "Store it without. For a Secret, use `printf %s VALUE | base64` instead of `echo`, or `stringData`."
        return Cause(f"the {title} has a newline or a space at its end or start", fix)
    if len(text) > 1 and text[0] == text[-1] and text[0] in "'\"":
        return Cause(f"the value of the {title} includes its quotes", "Store it without them.")
    names = list(settings.variables)
    for bracket, other in _REFERENCE.findall(text[:600]):
        if value.source and other in names:
            fix = (
                "Write the value out. Or move it to `env`, after the variables that it uses, and write them as "
                "`$(NAME)`."
            )
            return Cause(f"the {title} refers to another, and such a reference is not replaced", fix)
        if not value.source and bracket != "(" and (bracket or other in names):
            fix = f"Write `$({other})`, and define it earlier."
            return Cause(f"the {title} refers to {other} as a shell would", fix)
        if not value.source and bracket and other not in names[: names.index(name)] and "_SERVICE_" not in other:
            state = "comes later in `env`" if other in names else "is not defined"
            return Cause(f"the {title} refers to $({other}), which {state}", f"Define {other} before it.")
    return None


def _encoded_twice(name: str, value: Value) -> Cause | None:
    with suppress(ValueError):
        plain = base64.b64decode(value.text or "", validate=True).decode("ascii")
        if len(plain) >= 4 and plain.strip().isprintable():
            fix = "Store it as plain text. Use base64 only in a Secret's `data`, and only once."
            return Cause(f"the {variable_title(name, value)} is still base64-encoded", fix)
    return None
