"""Where nothing happens, nothing is written but Leases."""

import pytest

from windlass_hostagent.node.status import REPORT_SECONDS

WORKLOADS = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 20
  selector: {matchLabels: {app: web}}
  template: &template
    metadata: {labels: {app: web}}
    spec: {containers: [{name: main, image: "web:1"}]}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80}]}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec: {minAvailable: 1, selector: {matchLabels: {app: web}}}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: most}
spec: {hard: {pods: "1000"}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: data}
spec:
  replicas: 5
  serviceName: data
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: data}}
  template:
    metadata: {labels: {app: data}}
    spec: {containers: [{name: main, image: "web:1"}]}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: each}
spec:
  selector: {matchLabels: {app: each}}
  template:
    metadata: {labels: {app: each}}
    spec: {containers: [{name: main, image: "web:1"}]}
"""
KINDS = (
    "nodes", "csinodes", "pods", "deployments", "replicasets", "statefulsets", "daemonsets", "controllerrevisions", "events",
    "endpoints", "endpointslices", "services", "persistentvolumes", "persistentvolumeclaims", "resourcequotas",
    "poddisruptionbudgets", "configmaps", "secrets", "serviceaccounts", "namespaces",
)  # fmt: skip


@pytest.mark.windlass(virtual_clock=True)
def test_an_idle_cluster_stops_writing(windlass_cluster):
    def versions():
        return {
            (kind, one["metadata"]["name"]): one["metadata"]["resourceVersion"]
            for kind in KINDS
            for one in windlass_cluster.list(kind, "")
        }

    windlass_cluster.apply(WORKLOADS)
    windlass_cluster.wait_for("deployments", "web", lambda it: it["status"].get("readyReplicas") == 20)
    windlass_cluster.wait_for("statefulsets", "data", lambda it: it["status"].get("readyReplicas") == 5)
    windlass_cluster.advance(REPORT_SECONDS + 20)  # images are told late
    before = versions()
    assert len(before) > 100
    windlass_cluster.advance(REPORT_SECONDS + 20)
    assert versions() == before
