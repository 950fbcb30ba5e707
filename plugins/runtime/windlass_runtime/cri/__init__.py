"""Runs pods through CRI, the API between the kubelet and containerd or CRI-O.

One driver has two names. `cri` connects to a socket that the user names. `containerd` connects to a daemon of the
node's own, which `windlass up` starts with the configuration of `containerd.py`.

The `RuntimeDriver` Protocol has CRI's verbs, so most calls are only translated (`translate.py`). The other modules fill
the gaps between the two:

- A CRI runtime attaches sandboxes itself, with CNI. `cni.py` is a plugin that leaves this to Windlass's network driver.
- CRI has no events before containerd 1.7, and the kubelet lists everything once a second. `inventory.py` waits for the
  processes to exit instead, so an idle pod costs nothing.
- CRI leaves log rotation to its client (`logs.py`), and has no call that imports an image (`images.py`).
- Exec and attach are SPDY connections to another server of the runtime (`streams.py`). The runtime does not stop a
  command whose client disconnects, so `execs.py` does.
"""
