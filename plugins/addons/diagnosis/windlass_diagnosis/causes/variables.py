"""Environment variables that are missing, or do not have the value that was meant."""

import base64
import re
from contextlib import suppress
from dataclasses import replace

from windlass.apis.resources import CONFIGMAPS, SERVICES
from windlass_diagnosis.causes import commands
from windlass_diagnosis.causes.cause import Cause
from windlass_diagnosis.causes.settings import Settings, Value, variable_title
from windlass_diagnosis.causes.wordings import ErrorLine
from windlass_diagnosis.wording import similar

_NAME = re.compile(r"(?<![\w/.-])[A-Z][A-Z0-9_]{2,80}(?![\w/-])")
_NOT_NAMES = frozenset({"ERROR", "ERR", "FATAL", "CRITICAL", "PANIC", "SEVERE", "UTC", "PHP", "ENV", "URL", "API"})
_CREDENTIAL = re.compile(r"PASS|PWD|TOKEN|KEY|SECRET|AUTH|USER|URL|URI|DSN", re.IGNORECASE)
_REFERENCE = re.compile(r"\$([({]?)([A-Z_][A-Z0-9_]{1,80})")


async def missing(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Explain a program that lacks a variable."""
    following = (
        settings.log[settings.log.index(error_line.line) :][:4]
        if error_line.line in settings.log
        else [error_line.line]
    )
    lines = following if error_line.line.rstrip().endswith(":") else [error_line.line]
    names = [name for line in lines for name in _NAME.findall(line[:600]) if name not in _NOT_NAMES]
    names.sort(key=lambda name: "_" not in name)
    unset = [name for name in names if name not in settings.variables or not settings.variables[name].text]
    for name in unset[:3]:
        if cause := misnamed(name, settings) or await _not_imported(name, settings):
            return cause
    if not unset:
        return None
    is_variable = "_" in unset[0] or (len(names) == 1 and re.search("KeyError|not set|variable", error_line.line))
    return replace(not_set(unset[0]), is_guess=not is_variable)


def not_set(name: str) -> Cause:
    """Explain a variable that the container does not have."""
    fix = "Add it to the container's `env`, or to a ConfigMap or Secret in its `envFrom`."
    if name.endswith(("_SERVICE_HOST", "_SERVICE_PORT")):
        fix = f"A Service sets it only in later pods of its namespace, so use the Service's name instead. Or: {fix}"
    return Cause(f'the variable "{name}" is not set', fix)


def misnamed(name: str, settings: Settings) -> Cause | None:
    """Find a variable that a program needs under another name, or in another place of the pod."""
    if value := settings.variables.get(name):
        if value.source in settings.data and value.text is None:
            because = f"the `optional` {variable_title(name, value)} is not set: that object or its key does not exist"
            return Cause(because, "Correct the name or the key, or create it.")
        return Cause(f"the {variable_title(name, value)} is empty", "Give it a value.", is_guess=value.text is None)
    for other in settings.others:
        if name in settings.variables_of(other):
            because = f'the variable "{name}" is set only for container {other.name}'
            return Cause(because, "Add it to this container too. Containers do not share variables.")
    spellings = {re.sub(r"[.-]", "_", known).upper(): known for known in settings.variables}
    prefixed = [known for known in spellings if known.endswith(f"_{name}") or name.endswith(f"_{known}")]
    prefixed += [known for known in spellings if name == f"{known}WORD"]
    if close := similar(name, spellings, cutoff=0.8) or "".join(prefixed[:1]):
        actual = variable_title(spellings[close], settings.variables[spellings[close]])
        because = f'it needs the variable "{name}", and has only the similar {actual}'
        return Cause(because, f'Rename that one, or add "{name}" to `env`.')
    for source, data in settings.data.items():
        if data is None:
            because = f'the variable "{name}" is not set: the `optional` {source} does not exist'
            return Cause(because, "Correct its name, or create it.", is_guess=True)
        if name in data:
            return _only_in(name, str(source))
        if any(f"{name}=" in text for text in data.values()):
            because = f'the variable "{name}" is only a line in a file of {source}'
            return Cause(because, "Make each variable a key of its own, and list the object in `envFrom`.")
    return None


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
    if settings.pod["spec"].get("enableServiceLinks") is False:
        return None
    fix = "Set `enableServiceLinks: false` in the pod's spec, or set that variable yourself."
    with settings.cluster.optional():
        for service in await settings.cluster.find(SERVICES, settings.namespace):
            name = service["metadata"]["name"]
            variable = f"{name.upper().replace('-', '_')}_PORT"
            if f"tcp://{service['spec'].get('clusterIP')}:" in error_line.line and variable not in settings.variables:
                return Cause(f"Service {name} sets the variable {variable} to a URL, and it expects a number", fix)
    return Cause("a Service sets a variable NAME_PORT to a URL, and it expects a number", fix, is_guess=True)


def bad_value(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Explain a value that a program rejects."""
    if cause := malformed_in(error_line.line, settings):
        return cause
    words = set(re.split(r"""[\s'"]+""", error_line.line[error_line.position :]))
    for name, value in settings.variables.items():
        if value.text and (value.text in words or name in words):
            return Cause(f"it rejects the value of the {variable_title(name, value)}", "Correct that value.")
    for name, value in settings.variables.items():
        title, text = variable_title(name, value), (value.text or "")[:600]
        if "port" in error_line.line.lower() and re.search(r"://[^/:@]+:[^@]*[#/?][^@]*@", text):
            fix = "Percent-encode the password, for example # as %23 and / as %2F."
            return Cause(f"the password in the {title} has a character that ends a URL's host", fix, is_guess=True)
        if (
            re.search("url type|scheme|ftp url", error_line.line)
            and name.endswith("URL")
            and text
            and "://" not in text
        ):
            return Cause(f"the {title} has no scheme", "Begin it with one, such as `http://`.", is_guess=True)
    return commands.suspicious(settings)


def login(error_line: ErrorLine, settings: Settings) -> Cause:
    """Explain credentials that a server rejects."""
    credentials = {name: value for name, value in settings.variables.items() if _CREDENTIAL.search(name)}
    for name, value in credentials.items():
        if cause := malformed(name, value, settings) or _encoded_twice(name, value):
            return cause
    titles = [variable_title(name, value) for name, value in credentials.items() if "PASS" in name.upper()]
    if not credentials and re.search("noauth|no password|password: no", error_line.line, re.IGNORECASE):
        return Cause("the server requires a password, and it sends none", "Pass it in a variable.", is_guess=True)
    fix = "Give both sides the same user and password. A database keeps those of its first start in its volume."
    return Cause(
        f"the server does not accept {f'the {titles[0]}' if titles else 'its credentials'}", fix, is_guess=True
    )


def malformed_in(line: str, settings: Settings) -> Cause | None:
    """Find a variable with a mistake whose value a line quotes."""
    for name, value in settings.variables.items():
        text = (value.text or "").strip()
        quotable = [text, *(found[0] for found in _REFERENCE.finditer(text[:600]))]
        if len(text) > 1 and any(part in line for part in quotable) and (cause := malformed(name, value, settings)):
            return cause
    for reference in re.findall(r"\$\((\w{1,80})\)", line):
        if reference not in settings.variables and f"$({reference})" in " ".join(settings.arguments):
            fix = "Add it to the container's `env`, or correct the name."
            return Cause(f"its command refers to $({reference}), which is not a variable of the container", fix)
    return None


def malformed(name: str, value: Value, settings: Settings) -> Cause | None:
    """Find what is wrong with a value, whatever it is for."""
    text, title = value.text or "", variable_title(name, value)
    if text != text.strip() and "\n" not in text.strip():
        fix = "Store it without. `echo` adds a newline, so use `printf %s VALUE | base64`, or `stringData`."
        return Cause(f"the {title} has a newline or a space at its end or start", fix)
    if len(text) > 1 and text[0] == text[-1] and text[0] in "'\"":
        return Cause(f"the value of the {title} includes its quotes", "Store it without them.")
    names = list(settings.variables)
    for bracket, other in _REFERENCE.findall(text[:600]):
        if value.source and other in names:
            fix = "Move it to `env`, after the variables that it uses, and write them as `$(NAME)`."
            return Cause(
                f"the {title} refers to another, and references in a {value.source.kind} stay as they are", fix
            )
        if not value.source and bracket != "(":
            return Cause(
                f"the {title} refers to {other} as a shell would", f"Write `$({other})`, and define it earlier."
            )
        if not value.source and other not in names[: names.index(name)] and "_SERVICE_" not in other:
            state = "comes later in `env`" if other in names else "is not defined"
            return Cause(f"the {title} refers to $({other}), which {state}", f"Define {other} before it.")
    return None


def _encoded_twice(name: str, value: Value) -> Cause | None:
    with suppress(ValueError):
        plain = base64.b64decode(value.text or "", validate=True).decode("ascii")
        if len(plain) >= 4 and plain.strip().isprintable():
            fix = "Use base64 only in a Secret's `data`, and only once. `stringData` takes plain text."
            return Cause(f"the {variable_title(name, value)} is still base64-encoded", fix, is_guess=True)
    return None
