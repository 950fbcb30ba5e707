"""Follows one connection through a filter, as the kernel does. Pure."""

from dataclasses import dataclass

from windlass_hostlib.hostnet.inbound.model import Action, Connection, Filter, Rule


@dataclass(frozen=True, slots=True)
class Decision:
    """How a filter treats a connection. `rule` is None if the policy decided. `visited` are the chains, in order."""

    filter: Filter
    rule: Rule | None
    visited: tuple[str, ...]

    @property
    def is_accepted(self) -> bool:
        """Whether the connection passes."""
        return (self.rule.action if self.rule else self.filter.policy) is Action.ACCEPT


def decide(found: Filter, connection: Connection) -> Decision:
    """Return a filter's decision about a connection."""
    visited: list[str] = []

    def deciding_rule(chain: str) -> Rule | None:
        visited.append(chain)
        for rule in found.chains[chain]:
            if not all(condition.holds_for(connection) for condition in rule.conditions):
                continue
            if rule.action is Action.RETURN:
                return None
            deciding = deciding_rule(rule.target) if rule.target else rule
            if deciding is not None or rule.action is Action.GOTO:
                return deciding
        return None

    rule = deciding_rule(found.entry)
    return Decision(found, rule, tuple(visited))
