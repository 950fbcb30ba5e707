"""Gives a claim a new volume with the data of a backup, usually on another node.

A claim's volume cannot be changed, so the claim is deleted and created again. The phases of a VolumeMove:

1. Preparing. A holder pod with the application's scheduling rules finds the target and reserves its resources there.
   A temporary claim gets an empty volume on it. A first backup makes the last one short, and the target checks that
   it fits. The application still runs.
2. Stopping. The pods are removed. From here on, admission gives their replacements a scheduling gate, and rejects any
   other claim of that name, such as the empty one that a StatefulSet creates.
3. Copying. The last backup is taken and restored into the new volume.
4. Switching. The new volume is reserved for the claim's name, the old one is retained, and the claim is replaced.

Until the last phase the claim is untouched, so a failure only has to remove the gates. The last phase is always
completed: the move has a finalizer, and its status has all that is needed. Every step is planned from stored state.
A move from an existing backup takes none, and restores it in the first phase, so a failure stops no pod. Only if no
node suits the pods does it stop them first, since they may be in the way.

A move to another StorageClass needs no holder if the pods can stay on their node. A remote volume gets no first backup,
because its writers may be on several nodes, and a pause would last until all its files are read again.
"""
