"""Binds claims to volumes. This is the life of a volume, across all processes.

1. Admission sets the default StorageClass and adds protection finalizers to claims and volumes. Controllers remove
   the finalizers once the objects are unused.
2. The binder (`windlass_controllers/persistentvolume/plan.py`) binds a claim to a volume that names it, or else to
   the smallest one that fits. This takes four writes, each planned from the current state.
3. With `WaitForFirstConsumer`, the scheduler plugin VolumeBinding first reserves a volume or selects a node for the
   provisioner, and binds the pod once the claim is bound. With immediate binding, or when the source of a clone
   exists on only one node, the binder selects the node.
4. The driver on the selected node provisions and expands the volume (`windlass_hostagent/provisioning/`). A node may
   watch only the claims that it was selected for and the volumes that it created. A remote volume gets another node
   when that one fails (`remotestorage`).
5. A VolumeSnapshot gets a content object, and the node that has the volume copies the data. For a restore, the binder
   finds the content by the snapshot's UID and records it in the claim's annotation `windlass.dev/snapshot-content`.
6. The agent records each use of a volume on disk, stages the volume once per node and publishes it once per pod
   (`windlass_hostagent/pods/volumes/`). A restarted agent needs only these records. Teardown unmounts and never
   deletes data.
7. For drivers that attach volumes externally, the controller `attachdetach` creates a VolumeAttachment and lists the
   volume in the Node's status. The agent lists the volumes in use in the same object, so nothing is detached from
   under a pod. Any other remote ReadWriteOnce volume is granted to one node at a time
   (`windlass_hostagent/pods/volumes/grants.py`).
8. StatefulSets and ephemeral volumes create their pods' claims, with owner references that determine their lifetime.
9. A released volume is deleted by its driver. If no driver can delete it, its phase becomes Failed.
"""
