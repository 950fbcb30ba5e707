namespace: dagster
resources: [install.yaml]
generatorOptions: {disableNameSuffixHash: true}  # dagster.yaml names the ConfigMap
configMapGenerator:
  - {name: home, files: [dagster.yaml, definitions.py]}
secretGenerator:
  - {name: postgres, literals: [DAGSTER_PG_PASSWORD=secret]}
