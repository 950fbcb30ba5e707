"""Pools in a restore and in a drill."""

import pytest

from tests.support.machine_pools import local_volume
from tests.support.restores import item, restore_of
from windlass.apis.resources import NAMESPACES, PERSISTENTVOLUMES, SECRETS
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_pools import restoring
from windlass_pools.names import CLUSTER_ANNOTATION, POOLS
from windlass_pools.providers import command_plugin, ec2_plugin

VOLUME = item(PERSISTENTVOLUMES, "data", spec=local_volume("m")["spec"])


def pool(name, *machines):
    status = {"machines": [{"name": machine} for machine in machines]}
    return [
        item(POOLS, name, spec={"provider": {"secretName": name}}, status=status),
        item(SECRETS, f"kube-system/{name}"),
    ]


def is_paused(restore):
    return restore.objects.get(POOLS, "cpu")["spec"].get("paused", False)


def test_pools_and_their_credentials_do_not_go_back_in_time():
    restore = restore_of([*pool("cpu", "old"), *pool("deleted")], [*pool("cpu", "new"), *pool("created", "m")])
    restoring.keep(restore)
    assert restore.objects.encoded() == restore.present.encoded()


def test_a_pool_is_paused_if_the_backup_lacks_a_volume_of_its_machines():
    restore = restore_of(pool("cpu"), [*pool("cpu", "m"), VOLUME])
    restoring.keep(restore)
    assert is_paused(restore)
    assert "the backup lacks volumes of m" in restore.warnings[0]


def test_a_pool_whose_volumes_are_in_the_backup_goes_on():
    restore = restore_of([*pool("cpu"), VOLUME], [*pool("cpu", "m"), VOLUME])
    restoring.keep(restore)
    assert not is_paused(restore)


def test_a_pool_is_paused_after_the_loss_of_the_cluster():
    restore = restore_of(pool("cpu", "m"), None)
    restoring.keep(restore)
    restoring.forget_machines(restore)
    assert is_paused(restore)


def test_a_drill_has_no_pool_and_another_identifier():
    restore = restore_of(pool("cpu", "m"), None, is_drill=True)
    restoring.forget_machines(restore)
    restoring.silence(restore)
    assert restore.objects.of(POOLS) == restore.objects.of(SECRETS) == restore.warnings == []
    assert restore.objects.get(NAMESPACES, "kube-system")["metadata"]["annotations"][CLUSTER_ANNOTATION]


@pytest.mark.parametrize(("module", "name"), [(command_plugin, "command"), (ec2_plugin, "ec2")])
def test_a_provider_declares_that_a_drill_need_not_silence_it(module, name):
    assert module.register_restore_rules() == [RestoreRules(f"windlass-pools-{name}")]
