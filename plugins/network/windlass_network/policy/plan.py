"""Computes the transaction from one content of the table to another. Pure; the cost depends only on the change."""

from collections.abc import Mapping

from windlass_network.nftables.syntax import element_commands
from windlass_network.policy.ruleset import Content


def plan_changes(table: str, before: Content, after: Content) -> list[str]:
    """Return the commands, or none if nothing differs. Objects are added before their users, and deleted after them."""
    lines: list[str] = []
    for name, (kind, members) in after.sets.items():
        known, previous = before.sets.get(name, ("", frozenset()))
        if not known:
            lines.append(f"add set {table} {name} {{ type {kind}; }}")
        if members is not previous:
            lines += element_commands("delete", table, name, sorted(previous - members))
            lines += element_commands("add", table, name, sorted(members - previous))
    changed = {name: rules for name, rules in after.chains.items() if before.chains.get(name) != rules}
    lines += [f"add chain {table} {name}" for name in changed if name not in before.chains]
    for name, rules in changed.items():
        if name in before.chains:
            lines.append(f"flush chain {table} {name}")
        lines += [f"add rule {table} {name} {rule}" for rule in rules]
    lines += _lookups(table, before.maps, after.maps)
    removed = [name for name in before.chains if name not in after.chains]
    lines += [f"flush chain {table} {name}" for name in removed]
    lines += [f"delete chain {table} {name}" for name in removed]
    lines += [f"delete set {table} {name}" for name in before.sets if name not in after.sets]
    return lines


def _lookups(table: str, before: Mapping[str, Mapping[str, str]], after: Mapping[str, Mapping[str, str]]) -> list[str]:
    lines = []
    for name, entries in after.items():
        previous = before.get(name, {})
        lines += element_commands(
            "delete", table, name, sorted(key for key in previous if previous[key] != entries.get(key))
        )
        new = (f"{key} : {verdict}" for key, verdict in entries.items() if previous.get(key) != verdict)
        lines += element_commands("add", table, name, sorted(new))
    return lines
