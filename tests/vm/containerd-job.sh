#!/usr/bin/env bash
# The guestbook on the node's own containerd, under systemd and cgroup v2, beside Docker and its containerd.
source tests/vm/job.sh

tasks() { ctr --address "$(echo /run/windlass-*/*/containerd.sock)" --namespace k8s.io tasks list | sort; }

machine_daemons() {
    systemctl show --property MainPID docker containerd
    ctr namespaces list --quiet
    docker ps --all --quiet
    docker images --quiet
    ls -R /etc/containerd /etc/cni /opt/cni /run/containerd/runc 2>/dev/null
}

up_as_a_service() {
    [ -e /sys/fs/cgroup/cgroup.controllers ] && windlass up --runtime containerd && windlass hello && windlass service install &&
        field nodes '.items[0].status.nodeInfo.containerRuntimeVersion' | grep '^containerd://'
}

limits() {
    kubectl exec deployment/hello -- cat /sys/fs/cgroup/memory.current && grep -x 79 /sys/fs/cgroup/kubepods/cpu.weight &&
        oom_kill && eventually kubectl top pod
}

restart_keeps_containers() {
    start_keeper && tasks >/tmp/tasks && systemctl restart windlass && tasks | diff /tmp/tasks - && page | grep 'before the reboot'
}

machine_daemons_are_untouched() { machine_daemons | diff /tmp/before -; }

nothing_is_left() { ! pgrep -f 'containerd.*/run/windlass-' && ! findmnt | grep windlass && [ ! -e /sys/fs/cgroup/kubepods ]; }

if [ "$BOOT" = 1 ]; then
    create_lan
    machine_daemons >/tmp/before
    check up_as_a_service
    check guestbook
    check limits
    check resize
    check restart_keeps_containers
    check machine_daemons_are_untouched
    [ -z "${failed:-}" ] || { kubectl get pods,events -o wide; tail -n 20 /var/lib/windlass/logs/*.log; }
else
    check application_returns_after_a_reboot
    check service_uninstall
    check nothing_is_left
fi
