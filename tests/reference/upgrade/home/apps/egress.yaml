apiVersion: v1
kind: Pod
metadata: {name: no-dns, labels: {app: no-dns}}
spec:
  nodeSelector: {kubernetes.io/hostname: worker}
  containers:
    - name: main
      image: probe:local
      command:
        - probe
        - no-dns-to-dns=dns:kubernetes.default.svc.cluster.local
        - no-dns-to-portal=http://portal:8000
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: no-dns}
spec:
  podSelector: {matchLabels: {app: no-dns}}
  policyTypes: [Egress]
  egress:
    - to: [{podSelector: {matchLabels: {app: portal}}}]
---
apiVersion: v1
kind: Pod
metadata: {name: sealed, labels: {app: sealed}}
spec:
  nodeSelector: {kubernetes.io/hostname: server}
  containers:
    - name: main
      image: probe:local
      command:
        - probe
        - sealed-to-dns=dns:kubernetes.default.svc.cluster.local
        - sealed-to-host=http://$(HOST_IP):5432
      env: [{name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: sealed}
spec:
  podSelector: {matchLabels: {app: sealed}}
  policyTypes: [Egress]
---
apiVersion: v1
kind: Pod
metadata: {name: no-rules, labels: {app: no-rules}}
spec:
  nodeSelector: {kubernetes.io/hostname: worker}
  containers:
    - name: main
      image: probe:local
      command:
        - probe
        - no-rules-to-dns=dns:kubernetes.default.svc.cluster.local
        - no-rules-to-host=http://$(HOST_IP):9100
      env: [{name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: no-rules}
spec:
  podSelector: {matchLabels: {app: no-rules}}
  policyTypes: [Egress]
---
apiVersion: v1
kind: Pod
metadata: {name: complete, labels: {app: complete}}
spec:
  nodeSelector: {kubernetes.io/hostname: worker}
  containers:
    - name: main
      image: probe:local
      command:
        - probe
        - complete-to-dns=dns:kubernetes.default.svc.cluster.local
        - complete-to-portal=http://portal:8000
        - complete-to-ann=http://api.ann:8000
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: complete}
spec:
  podSelector: {matchLabels: {app: complete}}
  policyTypes: [Egress]
  egress:
    - to: [{podSelector: {matchLabels: {app: portal}}}]
    - to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}}]
      ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]
