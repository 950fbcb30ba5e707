"""The rows of the host agent's hooks."""

from tests.support.containment import agent_extension_rows, agent_network_rows, agent_runtime_rows  # noqa: F401
