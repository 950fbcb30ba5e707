namespace: prefect
resources: [install.yaml]
