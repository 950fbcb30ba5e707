"""The kubelet's interfaces for devices, for programs that run unchanged. Each is a `DeviceBroker`.

- `device_plugins` offers the devices of Kubernetes' device plugins.
- `dra` has DRA drivers prepare the ResourceClaims of pods.
- `pod_resources` reports to monitoring agents which container has which device.

As for CSI, nothing is created in the kubelet's directory and gRPC is not loaded before a program needs it.

A program that runs outside a pod needs `device-plugins` or `pod-resources` to be created by hand.
"""
