"""The kubelet's pod resources API, which GPU exporters read."""
