"""The table of keys is complete, and true."""

import pytest

from tests.support.compose import model_of
from windlass_compose.loading.shapes import ListOf, MapOf, Record
from windlass_compose.loading.specification import PROJECT
from windlass_compose.local_files import LocalFiles
from windlass_compose.translation import TranslationError, translate
from windlass_compose.translation.checking import check_keys
from windlass_compose.translation.drafts import Project
from windlass_compose.translation.keys import KEYS, NAMED, Treatment

EVERYTHING = """
services:
  web:
    image: web:1
    command: [serve]
    entrypoint: [run]
    environment: {A: b}
    working_dir: /app
    stdin_open: true
    tty: true
    init: true
    user: app
    read_only: true
    cap_add: [NET_ADMIN]
    cap_drop: [ALL]
    group_add: [7]
    security_opt: [no-new-privileges]
    sysctls: {net.ipv4.tcp_syncookies: 0}
    container_name: front
    hostname: www
    links: ["db:database"]
    external_links: ["other-db-1:legacy"]
    devices: ["/dev/fuse:/dev/fuse:r"]
    dns_opt: [rotate]
    dns_search: [example.com]
    extra_hosts: ["mail=192.0.2.1"]
    expose: [9000]
    ports: [{target: 80, published: "8080", protocol: udp, host_ip: 127.0.0.1, app_protocol: quic}]
    networks: {inner: {aliases: [site]}, outer: {}}
    tmpfs: [/run]
    shm_size: 1g
    ulimits: {nofile: {soft: 1, hard: 2}}
    secrets: [{source: file, target: key, mode: 0400}, variable, outside]
    configs: [{source: file, target: /conf, mode: 0400}, variable, outside, inline]
    depends_on: {db: {condition: service_healthy, required: false, restart: true}}
    stop_signal: SIGINT
    stop_grace_period: 1m
    pre_start: [{command: [a], image: "init:1", user: "1", privileged: true, working_dir: /x, environment: {B: c}}]
    post_start: [{command: [b]}]
    pre_stop: [{command: [c]}]
    cpus: 0.5
    mem_limit: 1g
    mem_reservation: 100m
    platform: linux/arm64
    pull_policy: always
    labels: {team: a}
    annotations: {note: b}
    x-windlass: {host: shop.example.com, port: 81, pull_secret: registry}
  db:
    image: db:1
    privileged: true
    pid: host
    ipc: host
    runtime: gvisor
    cpu_quota: 5000
    cpu_period: 10000
    devices: [{source: /dev/fuse, target: /dev/other}]
    gpus: [{driver: amd, count: 2}, {device_ids: ["0", "1", "2"]}]
    ports: [{target: 5432, published: "5432", mode: host}]
    networks: [inner, outer]
    healthcheck: {test: [CMD, ping], interval: 5s, timeout: 6s, retries: 7, start_period: 8s, start_interval: 9s}
    volumes:
      - {type: volume, source: data, target: /data, volume: {nocopy: true}}
      - {type: volume, source: outside, target: /outside, read_only: true, volume: {subpath: a}}
      - {type: volume, source: nfs, target: /nfs}
      - {type: bind, source: ./own, target: /own, x-windlass: {host_path: true}, bind: {propagation: rslave, selinux: z}}
      - {type: bind, source: ./kept, target: /kept, x-windlass: {storage: writable-copy}}
      - {type: tmpfs, target: /tmp, tmpfs: {size: 1m}}
  backup: {image: "backup:1", volumes_from: ["db:ro"], network_mode: none, scale: 2, restart: always}
  task:
    image: task:1
    deploy: {mode: replicated-job, restart_policy: {condition: on-failure, max_attempts: 2}}
  worker:
    image: worker:1
    healthcheck: {disable: true}
    deploy: {replicas: 3, endpoint_mode: dnsrr, labels: {a: b}, update_config: {parallelism: 1, delay: 5s}}
  single: {image: "single:1", networks: [inner], deploy: {update_config: {order: stop-first}}}
  model:
    image: model:1
    deploy:
      placement: {constraints: [node.hostname == big], max_replicas_per_node: 1}
      resources:
        limits: {cpus: "2", memory: 2g}
        reservations:
          cpus: "1"
          memory: 1g
          devices: [{capabilities: [gpu], driver: amd, count: 2}, {capabilities: [gpu], device_ids: ["0", "1"]}]
networks:
  inner: {internal: true}
  outer: {external: true, name: proxy}
volumes:
  data: {name: mine, x-windlass: {size: 5Gi, storage_class: fixed, shared: true}}
  outside: {external: true}
  nfs: {driver_opts: {type: nfs, o: addr=192.0.2.2, device: ":/export"}}
secrets: {file: {file: ./file}, variable: {environment: VALUE}, outside: {external: true, name: kept}}
configs:
  file: {file: ./file}
  variable: {environment: VALUE}
  outside: {external: true, name: kept}
  inline: {content: text}
"""
ROUTED = """
x-windlass: {traefik: true}
services:
  web: {image: a, expose: [80], labels: ["traefik.http.routers.web.rule=Host(`a.test`)"]}
  api: {image: a, expose: [80], labels: ["traefik.http.routers.api.rule=Host(`b.test`)"], x-windlass: {traefik: false}}
"""
LABELLED = "services: {app: {image: a, volumes: [data:/data]}}\nvolumes: {data: {labels: {a: b}}}"
MISSING_PATH = (
    "services: {web: {image: a, volumes: [{type: bind, source: ./no, target: /a, bind: {create_host_path: false}}]}}"
)


def paths_of(shape, parent=""):
    """Yield the keys of the loader's specification, down to those that the table treats as a whole."""
    while isinstance(shape, ListOf | MapOf):
        shape = shape.item if isinstance(shape, ListOf) else shape.value
    for key, inner in shape.fields.items() if isinstance(shape, Record) else ():
        path = f"{parent}.{key}".lstrip(".")
        yield path
        if path in KEYS and (KEYS[path].treatment is Treatment.OBEYED or path == "services.build"):
            yield from paths_of(inner, path)


def test_the_table_has_exactly_the_keys_of_the_specification():
    assert {path for path in KEYS if "x-windlass" not in path} == set(paths_of(PROJECT))


def without(value, steps, path=""):
    """Return a model without a key, wherever it occurs."""
    if isinstance(value, list):
        return [without(item, steps, path) for item in value]
    if not isinstance(value, dict) or steps[0] not in value:
        return value
    key, path = steps[0], f"{path}.{steps[0]}".lstrip(".")
    if len(steps) == 1:
        return {name: content for name, content in value.items() if name != key}
    if path in NAMED:
        return value | {key: {name: without(content, steps[1:], path) for name, content in value[key].items()}}
    return value | {key: without(value[key], steps[1:], path)}


def outcome(model, directory):
    try:
        return translate(model, local=LocalFiles(directory, {"VALUE": "secret"})).manifests
    except TranslationError, KeyError:  # the latter for a key that the loader requires
        return None


def test_each_obeyed_key_changes_the_manifests(tmp_path):
    (tmp_path / "file").write_text("content")
    models = [model_of(text, tmp_path) for text in (EVERYTHING, ROUTED, MISSING_PATH, LABELLED)]
    outcomes = [outcome(model, tmp_path) for model in models]
    assert outcomes[0] is not None
    obeyed = [path for path, rule in KEYS.items() if rule.treatment is Treatment.OBEYED]
    idle = [
        path for path in obeyed if [outcome(without(model, path.split(".")), tmp_path) for model in models] == outcomes
    ]
    assert idle == []


def model_with(path):
    """Return a model with only that key, and the key as a message names it."""
    steps = path.split(".")
    names = []
    for count in range(1, len(steps) + 1):
        names += [steps[count - 1], "web"] if ".".join(steps[:count]) in NAMED else [steps[count - 1]]
    model = "anything"
    for name in reversed(names):
        model = {name: model}
    return {"name": "shop", **model}, ".".join(names)


@pytest.mark.parametrize("treatment", [Treatment.WARNED, Treatment.REJECTED])
def test_each_other_key_is_named_in_a_message(treatment):
    for path in (path for path, rule in KEYS.items() if rule.treatment is treatment):
        model, key = model_with(path)
        project = Project(model, "shop", None)
        check_keys(project)
        assert (project.warnings if treatment is Treatment.WARNED else project.errors) == [f"{key}: {KEYS[path].text}"]
