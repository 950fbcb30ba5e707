"""Stops the pod that fills a disk, and no other.

The kubelet evicts one pod after another until the shortage ends. That is useless when a claim or another program has
the space, and it deletes every emptyDir on the way. So this package first finds out who took the space.

1. `meter.py` measures the *holdings* (`holdings.py`): each pod's own files, each claim and each spool.
   `kept_layers.py` adds the files that Compose's services keep, which go only if the disk is nearly full.
2. `ledger.py` compares them with an earlier measurement, and blames the one that has grown most.
3. `guard.py` frees what costs no pod (`../reclaim.py`), and then evicts the pod that writes to the blamed holding.
   It never deletes a claim's data.
4. `holds.py` makes that pod's replacement wait. `reserve.py` keeps the space that starting and stopping pods need.
5. `wording.py` has the messages, which `windlass why` reads.

Without a shortage, a check costs two `statvfs`, and the holdings are measured only after a large change.
"""
