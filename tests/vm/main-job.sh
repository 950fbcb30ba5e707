#!/usr/bin/env bash
# The README's command with no options, then what a new user does next.
source tests/vm/job.sh

snapshot() {
    ip -br link | cut -d' ' -f1
    ip route show table all | grep -v '^[a-z]* *f[ef][08]0:'
    ip rule
    nft --stateless list ruleset 2>/dev/null
    findmnt -rn -o TARGET | grep -v '^/run/docker/netns/default$'
    systemctl list-units --all --plain --no-legend 'kube*' 'windlass*' 'docker-*' | cut -d' ' -f1
    find /sys/fs/cgroup /var/log -iname '*kube*' -o -iname '*windlass*' -o -name pods -o -name containers
    docker ps --all --quiet
    cat /proc/sys/net/ipv6/conf/all/forwarding
    cat /proc/sys/net/bridge/bridge-nf-call-iptables 2>/dev/null || echo 0
}

stock_machine() {
    docker info --format '{{.ServerVersion}} {{.CgroupDriver}} {{.CgroupVersion}}' | grep ' systemd 2$' &&
        iptables -S FORWARD | grep -x -- '-P FORWARD DROP' && ! type -P kubectl
}

make_up() { make up 2>&1 | tee /tmp/up.log; [ "${PIPESTATUS[0]}" = 0 ] && ! grep -qi '^warn' /tmp/up.log; }

client_pod() {
    tar -ch /usr/bin/{curl,busybox} $(ldd /usr/bin/curl | grep -o '/[^ ]*') 2>/dev/null | docker import - curl:local &&
        windlass apply -f tests/vm/client.yaml --wait
}
in_pod() { kubectl exec client -- busybox sh -c "$1"; }

pod_lists_pods() {
    in_pod 'cd /var/run/secrets/kubernetes.io/serviceaccount; read -r token <token
        curl -sSf --cacert ca.crt -H "Authorization: Bearer $token" https://kubernetes.default.svc/api/v1/namespaces/default/pods' |
        grep -o 'guestbook-primary-[a-z0-9-]*' | sort -u | grep .
}

egress() { in_pod 'curl -sSm 20 http://192.0.2.1/' | grep outside; }

node_ports() {
    local node port
    node=$(field nodes '.items[0].status.addresses[?(@.type=="InternalIP")].address')
    port=$(field service/hello-lb '.spec.ports[0].nodePort')
    eventually eval "[ \"\$(field service/hello-lb '.status.loadBalancer.ingress[0].ip')\" = $node ]" &&
        eventually curl -sSfm 5 "http://$node:8081/" && curl -sSfm 20 "http://$node:$port/" &&
        lan curl -sSfm 20 "http://192.0.2.10:$port/" && curl -sSfm 20 http://127.0.0.1:8082/ &&
        lan ip route add "$node" via 192.0.2.10 && ! lan curl -ksm 5 "https://$node:6443/livez" &&
        ! lan curl -ksm 5 https://192.0.2.10:6443/livez
}

# systemd removes an empty cgroup at once, so Docker can miss the kill (containerd's issue 8893). Only then is the reason `Error`.
oom_kill_on_docker() {
    local id reason=OOMKilled
    windlass apply -f tests/vm/hog.yaml && eventually eval "field pod/hog .status.phase | grep -x Failed" || return
    id=$(field pod/hog '.status.containerStatuses[0].containerID')
    id=${id#docker://}
    dmesg | grep "$id.scope are going to be killed due to memory.oom.group" || return
    if docker inspect --format '{{.State.OOMKilled}}' "$id" | grep -x false; then
        reason=Error
    fi
    field pod/hog '.status.containerStatuses[0].state.terminated.reason' | grep -x $reason
}

memory_limit() {
    local uid
    uid=$(field pod/client .metadata.uid)
    in_pod 'busybox cat /sys/fs/cgroup/memory.max' | grep -x 134217728 &&
        grep -x 134217728 "$(find /sys/fs/cgroup -maxdepth 3 -name "*pod${uid//-/_}.slice")/memory.max" &&
        oom_kill_on_docker
}

# The kubelet's weights for two CPUs and for pods without requests.
cpu_weights() {
    grep -x 79 /sys/fs/cgroup/kubepods.slice/cpu.weight &&
        grep -x 1 /sys/fs/cgroup/kubepods.slice/kubepods-besteffort.slice/cpu.weight
}

# The client pod keeps 40 MiB in /dev/shm.
kubectl_top() { eventually eval "kubectl top pod client --no-headers | grep -E ' 4[0-9]Mi'" && kubectl top node; }

# Docker restores its own rules when it restarts; Windlass has to notice by itself.
firewall_reload() { iptables -F FORWARD && eventually egress && systemctl restart docker && eventually egress; }

deleted_pod_leaves_no_slice() {
    local uid
    uid=$(field pod/hog .metadata.uid)
    kubectl delete pod hog &&
        eventually eval "! systemctl list-units --all 'kubepods*' | grep ${uid//-/_}"
}

down_leaves_nothing() { make down && snapshot | sort >/tmp/after && diff /tmp/before /tmp/after; }

# The unit takes over a running cluster, and neither that nor stopping the unit ends a container.
service_keeps_containers() {
    windlass up && windlass delete -f tests/vm/client.yaml && windlass delete -f examples/guestbook &&
        start_keeper && kubectl rollout status deployment/hello && eventually eval '! kubectl get pods --no-headers | grep -v Running' || return
    containers >/tmp/containers
    windlass service install && systemctl stop windlass && containers | diff /tmp/containers - &&
        systemctl start windlass && containers | diff /tmp/containers - && systemctl is-enabled windlass
}

last_watchdog_notification() { systemctl show --value --property WatchdogTimestampMonotonic windlass; }

watchdog() { eventually eval "[ \$(last_watchdog_notification) -gt $(last_watchdog_notification) ]"; }

user_namespace() {
    windlass apply -f tests/vm/confined.yaml --wait &&
        [ "$(kubectl exec confined -- sh -c 'id -u; touch /data/file; stat -c %u /data/file' | xargs)" = "0 0" ] &&
        [ "$(stat -c %u "/proc/$(pgrep -xf 'sleep 86398')")" -gt 65535 ]
}

# This runtime manages cgroups itself.
process_runtime() {
    windlass up --runtime process && windlass hello && kubectl exec deployment/hello -- cat /sys/fs/cgroup/memory.current &&
        grep -x 79 /sys/fs/cgroup/kubepods/cpu.weight && oom_kill && resize && user_namespace &&
        windlass down --purge --yes && [ ! -e /sys/fs/cgroup/kubepods ]
}

if [ "$BOOT" = 2 ]; then
    check application_returns_after_a_reboot
    check watchdog
    check service_uninstall
    check process_runtime
    exit
fi
create_lan
check stock_machine
snapshot | sort >/tmp/before
check make_up
windlass status || { tail -n 40 /var/lib/windlass/logs/*.log; exit 1; }
check guestbook
check client_pod
check pod_lists_pods
check egress
check node_ports
check memory_limit
check resize
check cpu_weights
check kubectl_top
check firewall_reload
check deleted_pod_leaves_no_slice
[ -z "${failed:-}" ] || { kubectl get pods,services,events -o wide; tail -n 40 /var/lib/windlass/logs/*.log; }
check down_leaves_nothing
check service_keeps_containers
echo "FINISHED after $SECONDS s"
