#!/usr/bin/env bash
# A cluster with the ZooKeeper that Windlass runs returns after a reboot.
source tests/vm/job.sh

up_with_zookeeper() {
    import_busybox && windlass up --store zookeeper && start_keeper && windlass service install && zookeeper_runs_in_unit
}

if [ "$BOOT" = 1 ]; then
    check up_with_zookeeper
else
    check zookeeper_returns_after_a_reboot
    check service_uninstall
fi
[ -z "${failed:-}" ] || tail -n 20 /var/lib/windlass/logs/*.log
