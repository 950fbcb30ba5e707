"""The volume drivers. `windlass.plugin.interfaces.volume` is their contract, with the operations of CSI.

A driver only makes files appear in a directory, or creates a volume's storage. The host agent decides when
(`windlass_hostagent.pods.volumes`), and a controller binds claims to volumes (`windlass_controllers.persistentvolume`).

- Volumes that end with their pod: `emptydir.py`, and `api_data.py` for ConfigMaps, Secrets and the like.
  `atomic_writer.py` updates those, so that a reader never sees half of a change.
- Storage that exists already: `hostpath.py` and `nfs.py`.
- Volumes that are provisioned on one node: `local.py` is a directory, whose size is only reserved. `loop.py` is a file
  system image, whose size is enforced.
- Volumes elsewhere: `remote/` mounts a remote service, and `csi/` calls unmodified CSI drivers. Each is a plugin of its
  own, and `plugin.py` registers the rest.

Every operation is safe to repeat, because the agent may be killed during any of them. A volume or a snapshot must be on
disk before the call returns (`durable.py`), since the API then says that it exists. Pods control their volumes'
content, so a driver never follows a link out of one.
"""
