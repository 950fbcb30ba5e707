"""Compares the calls that a CSI driver receives from Windlass with those from a real kubelet."""
