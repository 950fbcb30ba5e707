# Sourced by the jobs, which run inside the virtual machine. $BOOT is 1, or 2 after the reboot.
# A job prints one line `RESULT ok|failed NAME` per check; test_debian.py reads them from the serial console.
export PATH=$PWD/.venv/bin:$PATH KUBECONFIG=/var/lib/windlass/admin.kubeconfig
kubectl() { /opt/kubectl/usr/bin/kubectl "$@"; }
lan() { nsenter --net=/run/netns/lan "$@"; }
field() { kubectl get "$1" -o "jsonpath={$2}"; }

check() {
    echo "=== $1 (at $SECONDS s)"
    if "$1"; then echo "RESULT ok $1"; else echo "RESULT failed $1"; failed=yes; fi
}

eventually() {
    local deadline=$((SECONDS + 120))
    until "$@"; do
        [ $SECONDS -lt $deadline ] || return 1
        sleep 2
    done
}

# The machine has no network card. Its LAN, 192.0.2.0/24, is a network namespace with a web server.
create_lan() {
    ip netns add lan
    ip link add eth0 type veth peer name eth0 netns lan
    ip address add 192.0.2.10/24 dev eth0
    ip link set eth0 up
    lan ip address add 192.0.2.1/24 dev eth0
    lan ip link set eth0 up
    ip route add default via 192.0.2.1
    mkdir -p /srv/lan && echo outside >/srv/lan/index.html
    lan busybox httpd -p 80 -h /srv/lan
}

containers() { docker ps --quiet --no-trunc | sort; }
page() { curl -sm 20 "http://$(field service/keeper .spec.clusterIP)/"; }

guestbook() {
    windlass apply -f examples/guestbook --wait || return
    local url=http://$(field service/guestbook .spec.clusterIP)/cgi-bin/guestbook
    eventually eval "curl -sm 20 -d 'Ada was here' $url | grep written" &&
        eventually eval "curl -sm 20 $url | grep 'Ada was here'"
}

oom_kill() {
    windlass apply -f tests/vm/hog.yaml &&
        eventually eval "field pod/hog '.status.containerStatuses[0].state.terminated.reason' | grep OOMKilled"
}

# The container's cgroup and the pod's above it get the new limits, and the process stays the same.
resize() {
    local pid group limits='{"cpu": "800m", "memory": "128Mi"}'
    windlass apply -f tests/vm/sized.yaml --wait && pid=$(pgrep -xf 'sleep 86399') || return
    group=/sys/fs/cgroup$(cut -d: -f3 "/proc/$pid/cgroup")
    kubectl patch pod sized --subresource resize \
        -p "{\"spec\": {\"containers\": [{\"name\": \"main\", \"resources\": {\"limits\": $limits}}]}}" &&
        eventually eval "field pod/sized '.status.containerStatuses[0].resources.limits.memory' | grep 128Mi" &&
        [ "$(cat "$group"/{.,..}/{cpu,memory}.max | xargs)" = "80000 100000 134217728 80000 100000 134217728" ] &&
        grep -x sleep "/proc/$pid/comm" && kubectl delete pod sized
}

start_keeper() {
    windlass apply -f tests/vm/keeper.yaml --wait && kubectl exec keeper-0 -- sh -c 'echo before the reboot >/data/index.html'
}

# multi-user.target, and so the job, waits until the unit is ready.
application_returns_after_a_reboot() {
    systemctl is-active windlass && eventually eval "page | grep 'before the reboot'" && return
    journalctl -b -u windlass
    kubectl get pods,endpointslices -o wide
    tail -n 40 /var/lib/windlass/logs/*.log
    return 1
}

service_uninstall() { windlass service uninstall && ! systemctl cat windlass && windlass down --purge --yes; }

import_busybox() {
    mkdir -p /tmp/image/bin && cp /usr/bin/busybox /tmp/image/bin && ln -s busybox /tmp/image/bin/sh &&
        ln -s busybox /tmp/image/bin/httpd && tar -cC /tmp/image . | docker import - busybox:local
}

uses_zookeeper() { windlass status | tee /dev/stderr | grep '^zookeeper.*running' && [ ! -e /var/lib/windlass/state.db ]; }
zookeeper_runs_in_unit() { grep /windlass.service "/proc/$(pgrep -x java)/cgroup"; }
zookeeper_returns_after_a_reboot() { application_returns_after_a_reboot && uses_zookeeper && zookeeper_runs_in_unit; }
