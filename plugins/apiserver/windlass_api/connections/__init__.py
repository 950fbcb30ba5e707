"""Connections to nodes and pods: logs, exec, attach, port-forward, proxy and sockets."""
