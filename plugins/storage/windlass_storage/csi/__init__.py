"""Serves the volumes of unmodified CSI drivers, by making the kubelet's calls with the kubelet's paths.

A driver runs in a pod. Its manifests mount parts of `/var/lib/kubelet`, so the plugin prepares that directory when such
a pod arrives, and not before (`windlass_hostlib.kubelet`). The driver's registrar then puts a socket there, and the
plugin records the driver in the node's CSINode (`registry`). Its sidecars provision, attach, resize and snapshot
through the API. What is left for the node is to stage and publish volumes (`driver`), and to expand their file systems
(`expansion`).

The plugin stages volumes itself, as part of publishing. The agent cannot do it: whether to stage depends on the CSI
driver, and the call needs a Secret and the pod's `fsGroup`.

Every call that may mount something is recorded on disk first (`records`), so it can be reversed after a crash and
without the API server. Successful calls are remembered only in memory: a new agent repeats them once, as a new kubelet
does, which restores the mounts after a reboot. It does not repeat `fsGroup` on a volume that is still mounted
(`ownership`).

A CSI driver does not get two redundant calls of the kubelet: `NodePublishVolume` for a terminating pod after a restart,
and a second `NodeExpandVolume` for a `ReadWriteMany` volume that was expanded while it was not in use.

Every field of a CSIDriver is obeyed except `seLinuxMount`. `requiresRepublish` and the statistics have a period of one
minute. A node can read a volume's Secrets only while one of its pods uses the volume.
"""
