"""The Container Device Interface (CDI) on a node, and NVIDIA's GPUs without an add-on.

A vendor's specification describes each device as edits to a container. `catalog` finds the specifications, and `edits`
applies them to the container's configuration. The agent does this for every runtime, so a daemon needs no CDI of its
own, except for what its API cannot express. `nvidia` derives the resource `nvidia.com/gpu` from NVIDIA's specification.

Only a device driver can name a device. The mount options `nosuid` and `noexec` need the same runtime feature as hooks.
A device is rejected, with the reason, if it needs `intelRdt`, `netDevices`, `deviceCgroupRules`, a FIFO, a path
pattern, or a mount other than a bind mount or a tmpfs.
"""
