site_name: Windlass
site_description: A container orchestrator in Python that speaks the Kubernetes API
site_dir: build/site
strict: true
theme:
  name: readthedocs
  highlightjs: false  # it would be loaded from another site
  navigation_depth: 2
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

# Links to pages that have moved, for alerts and scripts that name these paths.
exclude_docs: |
  /backup.md
  /troubleshooting.md

nav:
  - index.md
  - Start:
      - start/index.md
      - start/getting_started.md
      - start/installation.md
      - start/concepts.md
      - start/everyday_commands.md
      - start/dashboard.md
      - start/limits.md
  - Manifests:
      - manifests/index.md
      - manifests/submitting.md
      - manifests/images.md
      - manifests/storage.md
      - manifests/networks.md
      - manifests/ingress.md
      - manifests/scheduling.md
      - manifests/limits.md
  - Compose:
      - compose/index.md
      - compose/projects.md
      - compose/volumes.md
      - compose/move_from_compose.md
      - compose/web_application.md
      - compose/limits.md
  - Python jobs:
      - python/index.md
      - python/run.md
      - python/builds.md
      - python/gpus.md
      - python/queues.md
      - python/limits.md
  - Operate:
      - operate/index.md
      - operate/clusters.md
      - operate/production.md
      - operate/multi_node.md
      - operate/high_availability.md
      - operate/monitoring.md
      - operate/history.md
      - operate/backups.md
      - operate/upgrading.md
      - operate/troubleshooting.md
      - operate/security.md
      - operate/access_control.md
      - operate/limits.md
  - Extend:
      - extend/index.md
      - extend/tutorial.md
      - extend/plugins.md
      - extend/operators.md
      - extend/api_server.md
      - extend/drivers.md
      - extend/runtimes.md
      - extend/restores.md
      - extend/testing.md
      - extend/comparing_policies.md
      - extend/framework.md
      - extend/limits.md
  - Reference:
      - reference/index.md
      - reference/cli.md
      - reference/configuration.md
      - reference/metrics.md
      - reference/compose_keys.md
      - reference/api.md
      - reference/plugin_hooks.md
      - reference/plugin_types.md
      - reference/supporting_names.md
      - reference/compatibility.md
      - reference/benchmarks.md
      - reference/architecture.md
      - Decisions:
          - decisions/0001-compiled-decoder.md
          - decisions/0002-forked-shims.md
          - decisions/0003-services-in-maps.md
          - decisions/0004-quota-charges.md
          - decisions/0005-managed-fields-at-the-end.md
          - decisions/0006-expressions.md
          - decisions/0007-zookeeper-without-a-thread.md
          - decisions/0008-writes-in-stages.md
          - decisions/0010-streams-and-falcon.md
          - decisions/0011-docker-without-the-sdk-client.md
          - decisions/0012-normal-form.md
          - decisions/0013-slices-and-threads.md
          - decisions/0014-no-compiled-extensions.md
          - decisions/0015-fair-shares.md
          - decisions/0016-probing-nodes.md
          - decisions/0017-built-in-ensemble.md
          - decisions/0018-rotation-outside-the-api.md
          - decisions/0019-listening-sockets.md
          - decisions/0020-rollouts.md
          - decisions/0021-registry-in-the-api-server.md
          - decisions/0022-compose-surveys.md
          - decisions/0023-history-beside-the-store.md
          - decisions/0024-wireguard.md
          - decisions/0025-forked-servers.md
      - reference/limits.md
