# A web server in three copies, and the text that it serves.
apiVersion: v1
kind: ConfigMap
metadata:
  name: hello
data:
  greeting: Hello from Windlass
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: hello
  labels: {app: hello}
spec:
  replicas: 3
  selector:
    matchLabels: {app: hello}
  template:
    metadata:
      labels: {app: hello}
    spec:
      terminationGracePeriodSeconds: 2
      containers:
        - name: web
          image: busybox:local
          command: [sh, -c]
          args:
            - |
              mkdir -p /www && echo "$(GREETING), this is $HOSTNAME" > /www/index.html
              echo "serving on port 8080"
              trap 'exit 0' TERM
              httpd -f -p 8080 -h /www & wait
          env:
            - name: GREETING
              valueFrom:
                configMapKeyRef: {name: hello, key: greeting}
          ports:
            - containerPort: 8080
          resources:
            requests: {cpu: 10m, memory: 8Mi}
