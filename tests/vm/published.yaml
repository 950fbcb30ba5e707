# The hello example at the ports that the cluster's container publishes.
apiVersion: v1
kind: Service
metadata: {name: hello-lb}
spec: {type: LoadBalancer, selector: {app: hello}, ports: [{port: 8000, targetPort: 8080, nodePort: 30080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: hello}
spec:
  tls: [{hosts: [secure.example]}]  # without any such entry, port 443 stays closed
  rules:
    - host: hello.example
      http:
        paths: [{path: /, pathType: Prefix, backend: {service: {name: hello-lb, port: {number: 8000}}}}]
    - host: secure.example
      http:
        paths: [{path: /, pathType: Prefix, backend: {service: {name: hello-lb, port: {number: 8000}}}}]
