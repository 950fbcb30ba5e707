"""A service's files outside its volumes, with real containers."""

import pytest

PROJECT = """
services:
  app:
    image: busybox:local
    init: true
    command: sh -c 'echo start >>/starts; exec sleep 100000'
    restart: always
    pre_stop: [{command: "true"}]
"""


@pytest.mark.long
def test_the_files_last_until_the_service_is_recreated(cluster, namespace, tmp_path):
    def compose(*arguments):
        return cluster.windlass("compose", "-f", str(tmp_path / "compose.yaml"), "-n", namespace, *arguments).stdout

    def starts():
        script = "until busybox pidof sleep >/dev/null; do :; done; cat /starts"
        return len(compose("exec", "-T", "app", "sh", "-c", script).split())

    (tmp_path / "compose.yaml").write_text(PROJECT)
    compose("up", "-d")
    compose("restart")
    assert starts() == 2
    compose("up", "-d", "--force-recreate")
    assert starts() == 1
