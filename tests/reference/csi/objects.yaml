# One driver for each use, so that the order of each driver's calls does not depend on the others.
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: files.test}
spec:
  podInfoOnMount: true
  tokenRequests: [{audience: vault, expirationSeconds: 7200}, {audience: ""}]
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: block.test}
spec: {podInfoOnMount: true, tokenRequests: [{audience: vault}]}
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: inline.test}
spec: {attachRequired: false, podInfoOnMount: true, requiresRepublish: true, fsGroupPolicy: File, volumeLifecycleModes: [Ephemeral]}
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: grouped.test}
spec: {attachRequired: false}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: test}
provisioner: files.test
allowVolumeExpansion: true
---
{apiVersion: v1, kind: Secret, metadata: {name: stage, namespace: kube-system}, stringData: {key: for staging}}
---
{apiVersion: v1, kind: Secret, metadata: {name: publish, namespace: default}, stringData: {key: for publishing, user: é}}
---
{apiVersion: v1, kind: Secret, metadata: {name: expand, namespace: kube-system}, stringData: {key: for expanding}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: files}
spec:
  storageClassName: test
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  mountOptions: [noatime, nosuid]
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: topology.files.test/rack, operator: In, values: [r1]}]}]}}
  csi:
    driver: files.test
    volumeHandle: files-1
    fsType: ext4
    volumeAttributes: {tier: fast}
    nodeStageSecretRef: {name: stage, namespace: kube-system}
    nodePublishSecretRef: {name: publish, namespace: default}
    nodeExpandSecretRef: {name: expand, namespace: kube-system}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: block}
spec:
  storageClassName: test
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOncePod]
  volumeMode: Block
  csi:
    driver: block.test
    volumeHandle: block-1
    volumeAttributes: {tier: raw}
    nodeStageSecretRef: {name: stage, namespace: kube-system}
    nodePublishSecretRef: {name: publish, namespace: default}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: grouped}
spec:
  storageClassName: test
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  csi: {driver: grouped.test, volumeHandle: grouped-1, fsType: nfs}
---
# Its driver has no CSIDriver.
apiVersion: v1
kind: PersistentVolume
metadata: {name: bare}
spec:
  storageClassName: test
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteMany, ReadOnlyMany]
  csi: {driver: bare.test, volumeHandle: bare-1, readOnly: true}
