"""A restore forgets no record, and neither a restored cluster nor a drill changes the original's."""

from tests.support.restores import item, restore_of
from windlass.apis.resources import SECRETS
from windlass_dns import restoring
from windlass_dns.names import ZONES
from windlass_dns.zones import owner_of


def configured(domain, *hosts, key="old"):
    spec = {"secretName": domain, "takeOverFrom": ["earlier"]}
    status = {"owner": "original", "hosts": [{"name": host} for host in hosts]}
    return [item(ZONES, domain, spec=spec, status=status), item(SECRETS, f"kube-system/{domain}", data={"key": key})]


def test_a_restore_keeps_the_present_hosts_and_credentials():
    restore = restore_of(configured("a.test"), configured("a.test", "new.a.test", key="new"))
    restoring.keep(restore)
    assert restore.objects.encoded() == restore.present.encoded()


def test_a_deleted_zone_does_not_come_back():
    restore = restore_of(configured("a.test"), [])
    restoring.keep(restore)
    assert restore.objects.of(ZONES) == []


def test_a_cluster_without_the_originals_store_owns_nothing_until_it_takes_over():
    restore = restore_of(configured("a.test", "www.a.test"), None)
    restoring.keep(restore)
    (zone,) = restore.objects.of(ZONES)
    assert owner_of(zone) not in ("original", zone["metadata"]["uid"])
    assert "takeOverFrom" not in zone["spec"]
    assert '{"spec": {"takeOverFrom": ["original"]}}' in restore.warnings[0]


def test_a_drill_has_no_zones_and_no_credentials():
    restore = restore_of(configured("a.test", "www.a.test"), None, is_drill=True)
    restoring.keep(restore)
    restoring.silence(restore)
    assert restore.objects.of(ZONES) == restore.objects.of(SECRETS) == restore.warnings == []
