"""Compares the calls that device plugins and DRA drivers receive from Windlass with those from a real kubelet."""
