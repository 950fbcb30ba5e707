"""The identity of the ingress controller. Commands import it without the default roles, which are slow to load."""

INGRESS_USER = "windlass:ingress"
"""The controller's user, and the name of its roles."""
INGRESS_NODE_ROLE = "windlass:ingress-node"
"""Lets a joined node act as the controller. No node has it by default, because the controller reads all Secrets."""
