#!/usr/bin/env bash
# A SQLite cluster under systemd is converted to ZooKeeper, and returns after a reboot.
source tests/vm/job.sh

main_process() { systemctl show --value --property MainPID windlass; }

# The unit's main process stays the same, so systemd has seen no failure.
conversion_keeps_containers() {
    local before
    import_busybox && windlass up && start_keeper && windlass service install || return
    containers >/tmp/containers
    before=$(main_process)
    windlass convert && containers | diff /tmp/containers - && zookeeper_runs_in_unit && [ "$(main_process)" = "$before" ]
}

if [ "$BOOT" = 1 ]; then
    check conversion_keeps_containers
else
    check zookeeper_returns_after_a_reboot
fi
[ -z "${failed:-}" ] || tail -n 20 /var/lib/windlass/logs/*.log
