"""Scheduler, binder and API server together, for pods with claims."""

from windlass.testing.cluster import ClusterOptions, InProcessCluster

STORAGE = """
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: kept-here}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: disk}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  storageClassName: kept-here
  local: {path: /mnt/disk}
  nodeAffinity:
    required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node2]}]}]}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], storageClassName: kept-here, resources: {requests: {storage: 1Gi}}}
"""
POD = """
apiVersion: v1
kind: Pod
metadata: {name: one}
spec:
  containers: [{name: main, image: "web:1"}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
"""


def test_a_claim_that_waits_for_its_pod_is_bound_where_the_pod_goes(tmp_path):
    with InProcessCluster(tmp_path, ClusterOptions(nodes=3)) as cluster:
        cluster.apply(POD)
        missing = 'persistentvolumeclaim "data" not found'
        cluster.wait_for("pods", "one", lambda it: missing in str(it["status"].get("conditions")))
        cluster.apply(STORAGE)
        cluster.wait_for("pods", "one", lambda it: it["spec"].get("nodeName") == "node2")
        claim = cluster.wait_for("persistentvolumeclaims", "data", lambda it: it["status"]["phase"] == "Bound")
        assert claim["spec"]["volumeName"] == "disk"
