namespace: jupyterhub
resources: [install.yaml, policies.yaml]
configMapGenerator:
  - {name: hub, files: [jupyterhub_config.py]}
secretGenerator:
  - {name: tokens, literals: [CONFIGPROXY_AUTH_TOKEN=token-of-the-proxy, TEST_TOKEN=token-of-the-test]}
