"""Check a plugin's hook implementations against the hook specs, and its drivers against their Protocols."""

import inspect
import re
from annotationlib import Format
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from difflib import get_close_matches
from typing import Any

from windlass.plugin import hookspecs
from windlass.plugin.introspection import SPECS, Implementation, methods_of
from windlass.signatures import signature_of

COMPLETE_DRIVERS = frozenset(
    spec.__name__
    for spec in (
        hookspecs.register_runtimes,
        hookspecs.register_network_drivers,
        hookspecs.register_service_proxies,
        hookspecs.register_policy_drivers,
    )
)
"""Hooks whose drivers must have every method of their first Protocol; the other Protocols are optional."""
HOST_DRIVERS = COMPLETE_DRIVERS | {
    hookspecs.register_volume_drivers.__name__,
    hookspecs.register_device_drivers.__name__,
}
"""Hooks whose drivers can run in a separate process; see `windlass.plugin.isolation.contracts`."""


def validate_hooks(found: Sequence[Implementation], versions: Sequence[int]) -> str:
    """Describe what is wrong with a plugin's hook-spec versions or its implementations of Windlass' hooks, or ''."""
    if hookspecs.SPEC_VERSION not in versions:
        supported = ", ".join(map(str, versions))
        return f"supports hook-spec version {supported}; this Windlass provides {hookspecs.SPEC_VERSION}"
    errors = (_signature_error(implementation) for implementation in found if implementation.hook in SPECS)
    return "; ".join(filter(None, errors))


def unknown_hook_error(found: Iterable[Implementation], declared: Collection[str]) -> str:
    """Describe the first implementation of an undeclared hook, or return '' if there is none."""
    unknown = next(
        (
            implementation.hook
            for implementation in found
            if implementation.hook not in declared and not implementation.options["optionalhook"]
        ),
        None,
    )
    if unknown is None:
        return ""
    close = get_close_matches(unknown, declared, n=1, cutoff=0.8)
    hint = f"did you mean {close[0]}?" if close else f"available hooks: {', '.join(declared)}"
    return f"unknown hook {unknown!r}; {hint}"


def accepted_arguments(function: Callable[..., Any], offered: Mapping[str, Any]) -> dict[str, Any]:
    """Return the hook arguments that an implementation takes. It may omit any of them."""
    parameters = signature_of(function).parameters
    takes_all = any(parameter.kind is parameter.VAR_KEYWORD for parameter in parameters.values())
    return {name: value for name, value in offered.items() if takes_all or name in parameters}


def _signature_error(implementation: Implementation) -> str:
    """Describe how an implementation of a Windlass hook differs from its spec; '' if it does not."""
    function = implementation.function
    spec = SPECS[implementation.hook]
    arguments = accepted_arguments(function, signature_of(spec).parameters)
    may_be_async = spec is hookspecs.on_startup and not implementation.is_wrapper
    if (inspect.iscoroutinefunction(function) and not may_be_async) or not _accepts(function, (), arguments):
        return f"has `{_format(function)}`, but the hook is `{_format(spec)}`"
    if implementation.is_wrapper and not inspect.isgeneratorfunction(function):
        return f"{implementation.attribute} is marked as a wrapper but has no `yield`"
    return ""


def _accepts(function: Callable[..., Any], positional: Iterable[Any], named: Mapping[str, Any]) -> bool:
    try:
        signature_of(function).bind(*positional, **named)
    except TypeError:
        return False
    return True


def _format(function: Callable[..., Any]) -> str:
    """Return a function's `def` line, with unqualified type names."""
    written = inspect.signature(function, annotation_format=Format.STRING).format(quote_annotation_strings=False)
    signature = re.sub(r"(\w+\.)+(?=[A-Z])|'", "", written)
    return f"{'async ' * inspect.iscoroutinefunction(function)}def {function.__name__}{signature}"


def protocol_mismatch(hook: str, driver: Any) -> str:
    """Describe how a driver, or its class, differs from its Protocols; '' if it does not."""
    protocols = protocols_of(hook)
    declared = methods_of(*protocols)
    cls = driver if isinstance(driver, type) else type(driver)
    defined = {name for name in declared if hasattr(driver, name)}
    if hook == hookspecs.register_scheduler_plugins.__name__ and not defined:
        # Every extension point is optional, so a misspelled one would otherwise go unnoticed.
        return f"{cls.__name__} implements none of the expected methods: {', '.join(declared)}"
    if mismatch := signature_mismatch(driver, declared):
        return mismatch
    # Only an instance can be known to lack a method: it may have more attributes than its class.
    required = methods_of(protocols[0]) if hook in COMPLETE_DRIVERS and cls is not driver else ()
    missing = [name for name in required if name not in defined]
    return f"{cls.__name__} lacks {', '.join(missing)}, which a {protocols[0].__name__} must have" if missing else ""


def signature_mismatch(driver: Any, declared: Mapping[str, Callable[..., Any]]) -> str:
    """Describe the first method of a driver, or of its class, that cannot be called as declared.

    Return '' if there is none.
    """
    cls = driver if isinstance(driver, type) else type(driver)
    defined = {name: inspect.getattr_static(cls, name, None) for name in declared if hasattr(driver, name)}
    for name, method in defined.items():
        parameters = signature_of(declared[name]).parameters
        named = {key: None for key, parameter in parameters.items() if parameter.kind is parameter.KEYWORD_ONLY}
        if inspect.isfunction(method) and not _accepts(method, parameters.keys() - named, named):
            actual = ", ".join(signature_of(method).parameters)
            return f"{cls.__name__} has {name}({actual}), which is called as {name}({', '.join(parameters)})"
    return ""


def protocols_of(hook: str) -> Sequence[type]:
    """Return the Protocols that a hook's drivers are checked against when they are built."""
    # Imported late: only a process with third-party plugins needs every interface.
    from windlass.plugin.interfaces import admission, scheduler  # noqa: PLC0415
    from windlass.plugin.isolation.contracts import KINDS  # noqa: PLC0415

    if hook == hookspecs.register_scheduler_plugins.__name__:
        return [each for name, each in vars(scheduler).items() if name.endswith("Plugin")]
    if hook == hookspecs.register_admission_plugins.__name__:
        return [admission.AdmissionPlugin]
    return KINDS[hook].protocols if hook in KINDS else ()
