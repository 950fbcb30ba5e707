# JupyterHub's chart isolates its pods by default, with named ports and with blocks of addresses.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: hub}
spec:
  podSelector: {matchLabels: {component: hub}}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports: [{port: http}]
      from: [{podSelector: {}}]
  egress:
    - to: [{podSelector: {}}]
    - to: [{ipBlock: {cidr: 0.0.0.0/0}}]  # for the API server and DNS
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: proxy}
spec:
  podSelector: {matchLabels: {component: proxy}}
  ingress:
    - ports: [{port: http}]
    - ports: [{port: api}]
      from: [{podSelector: {matchLabels: {component: hub}}}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: users}
spec:
  podSelector: {matchLabels: {component: singleuser-server}}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports: [{port: notebook-port}]
      from: [{podSelector: {matchExpressions: [{key: component, operator: In, values: [hub, proxy]}]}}]
  egress:
    - ports: [{port: 8081}]
      to: [{podSelector: {matchLabels: {component: hub}}}]
    - ports: [{port: 8000}]
      to: [{podSelector: {matchLabels: {component: proxy}}}]
    - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]
      to: [{ipBlock: {cidr: 10.0.0.0/8}}]
