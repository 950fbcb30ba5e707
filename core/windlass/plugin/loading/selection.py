"""Choose among the registrations of one hook: by `[plugins] disabled`, by `replaces=`, and by whose name it is."""

from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from windlass.apimachinery.scheme import KindDefinition
from windlass.plugin.introspection import REGISTERING_HOOKS
from windlass.plugin.loading.mistakes import suggestion
from windlass.plugin.loading.records import label
from windlass.plugin.loading.reserved import OVERRIDDEN, is_reserved

PREFIX = "register_"
HOOKS = {hook.__name__.removeprefix(PREFIX): hook for hook in REGISTERING_HOOKS}
"""The hooks whose registrations can be disabled, by the first part of their names."""


@dataclass(frozen=True, slots=True)
class Selection:
    """The result of selecting among the registrations.

    It holds the indexes of the registrations to use in call order, why each other one is left out, and names that
    matched nothing.

    `overriding` are the indexes of the third-party registrations that have taken a built-in's name.
    """

    active: Sequence[int]
    left_out: dict[int, str]
    mistakes: Sequence[str]
    overriding: Collection[int]


def full_name(hook: str, name: str) -> str:
    """Return a registration's name as `plugins list` shows it, such as `controllers/job`."""
    return f"{hook.removeprefix(PREFIX)}/{name}"


def select(
    hook: str, registrations: Sequence[Any], disabled: Collection[str], third_party: Collection[int] = ()
) -> Selection:
    """Leave out disabled, replaced and overridden registrations.

    A replacement runs no later than the one that it replaces.

    `third_party` are the indexes of the registrations that are not built in.
    """
    names = [full_name(hook, label(registration)) for registration in registrations]
    group = hook.removeprefix(PREFIX)
    wanted_off = [name for name in disabled if group in HOOKS and name.startswith(f"{group}/")]
    left_out = {index: "disabled by the configuration" for index, name in enumerate(names) if name in wanted_off}
    mistakes = [f"[plugins] disabled: {_unknown(name, names)}" for name in wanted_off if name not in names]
    replaces = [_replaced_names(hook, registration) for registration in registrations]
    positions = {index: index for index in range(len(names)) if index not in left_out}
    for placeholder, index in list(_placeholders(names, replaces, positions.keys() - third_party)):
        left_out[placeholder] = "replaced by another built-in plugin"
        positions[index] = min(positions[index], placeholder)
        replaces[index] = []  # third parties can replace or override it like any other built-in
    replacements: dict[str, str] = {}
    for index, target in [(position, name) for position in positions for name in replaces[position]]:
        originals = [other for other, name in enumerate(names) if name == target and target not in replaces[other]]
        if not originals and target != names[index]:
            mistakes.append(f"{names[index]}: replaces: {_unknown(target, names)}")
        first = replacements.setdefault(target, names[index])
        if first != names[index]:
            mistakes.append(f"{target} is replaced by both {first} and {names[index]}; add one to [plugins] disabled")
        for original in originals:
            left_out.setdefault(original, f"replaced by {names[index]}")
            positions[index] = min(positions[index], original)
    remaining = {index: registrations[index] for index in positions.keys() - left_out}
    overrides = list(_overrides(group, remaining, third_party))
    left_out |= {built_in: OVERRIDDEN for built_in, _ in overrides}
    active = sorted(positions.keys() - left_out, key=lambda index: (positions[index], index))
    return Selection(active, left_out, mistakes, {winner for _, winner in overrides})


def _placeholders(
    names: Sequence[str], replaces: Sequence[list[str]], built_in: Collection[int]
) -> Iterator[tuple[int, int]]:
    """Yield the index of each built-in that another built-in replaces under the same name.

    Each comes with the index of its replacement.
    """
    for index in built_in:
        if replaces[index] == [names[index]]:
            yield from ((other, index) for other in built_in if names[other] == names[index] and not replaces[other])


def _overrides(group: str, registrations: dict[int, Any], third_party: Collection[int]) -> Iterator[tuple[int, int]]:
    """Yield the index of each built-in that gives way, with that of the third-party registration that has its name."""
    taken = {
        key: index
        for index, registration in registrations.items()
        if index in third_party
        for key in _identities(registration)
    }
    for index, registration in registrations.items():
        if taken and index not in third_party and not is_reserved(group, label(registration)):
            yield from ((index, taken[key]) for key in _identities(registration) if key in taken)


def _identities(registration: Any) -> Iterable[Hashable]:
    """Return what two registrations cannot share. All versions of a kind give way, because they are stored together."""
    if isinstance(registration, KindDefinition):
        return registration.storage_prefix, registration.resource.qualified, (registration.group, registration.kind)
    return (label(registration),)


def group_mistakes(disabled: Collection[str]) -> list[str]:
    """Describe the names in `disabled` that no hook can register."""
    return [
        f"[plugins] disabled: {name!r} must be TYPE/NAME, where TYPE is one of {', '.join(HOOKS)}"
        for name in disabled
        if "/" not in name or name.partition("/")[0] not in HOOKS
    ]


def _replaced_names(hook: str, registration: Any) -> list[str]:
    declared = getattr(registration, "replaces", None) or ()
    prefix = full_name(hook, "")
    return [prefix + name.removeprefix(prefix) for name in ([declared] if isinstance(declared, str) else declared)]


def _unknown(name: str, known: Sequence[str]) -> str:
    group, _, short = name.partition("/")
    others = [known_name.partition("/")[2] for known_name in known]
    return f"no loaded plugin registers {name!r}; {suggestion(short, others, f'{group}/')}"
