"""The Linux mechanisms from which the `process` runtime builds a container: its equivalent of runc.

Most of this code runs in a forked process, between the fork and the container's program. That process has no site
packages, so such modules import only the standard library and each other.

- `rootfs.py` builds the container's view of the file system. Its mount namespace is a copy of a nearly empty one
  (`mount_template.py`), because copying the host's gets slower with every pod.
- `cgroups.py` and `device_filter.py` limit its resources and devices, and `user_namespaces.py` maps its IDs.
- `become.py` comes last, because it gives up the privileges that the other steps need. It sets the user, the
  capabilities and the filter that `seccomp.py` has compiled, and executes the program.

A node need not have a compiler, so `elf.py` and `bpf.py` assemble the few small programs that are needed, such as
`waiter.py`.

An image is untrusted input to a process that is still root. Its links must not lead to the host's files, and its
variables must not reach the host's programs (`filling.py`, `hooks.py`).
"""
