{{- range list "pre-install" "post-upgrade" "pre-delete" }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ . }}
  annotations:
    helm.sh/hook: {{ . }}
spec:
  template:
    spec:
      restartPolicy: Never
      containers:
        - {name: main, image: "example.com/greeter:1", command: [echo, "{{ . }} {{ $.Values.greeting }}"]}
---
{{- end }}
apiVersion: v1
kind: Pod
metadata:
  name: smoke
  annotations:
    helm.sh/hook: test
spec:
  restartPolicy: Never
  containers:
    - name: main
      image: example.com/greeter:1
      command:
        - python3
        - -c
        - from urllib.request import urlopen; print("the Service returned", urlopen("http://greeter").read().decode())
