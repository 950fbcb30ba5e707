"""Compares Windlass with a real kube-apiserver. README.md describes the commands."""
