"""The same pods on a real kubelet and on Windlass. README.md describes the commands, `scenarios.py` the data."""
