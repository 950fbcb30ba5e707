#!/usr/bin/env bash
# The process runtime on ARM64, where Windlass itself chooses the system calls' numbers. The machine has no kubectl.
source tests/vm/job.sh
field() { windlass get "$1" -o "jsonpath={$2}"; }

up() { windlass up --runtime process && field nodes '.items[0].status.nodeInfo.architecture' | grep -x arm64; }

hello() { windlass hello >/tmp/hello; cat /tmp/hello; [ "$(grep -c 'Hello from Windlass' /tmp/hello)" = 3 ]; }

doctor() { windlass doctor >/tmp/doctor; cat /tmp/doctor; grep -q '^ok *pod to DNS' /tmp/doctor && ! grep -v '^ok' /tmp/doctor; }

exec_in_pod() {
    [ "$(echo typed | windlass exec -i deployment/hello -- sh -c 'cat; busybox uname -m' | xargs)" = "typed aarch64" ] || return
    windlass exec deployment/hello -- sh -c 'exit 7'
    [ $? = 7 ]
}

outcome() { windlass exec filtered -c "$1" -- sh -c "if busybox $2; then echo allowed; else echo denied; fi"; }

# ARM64 has mkdirat, but not mkdir.
seccomp() {
    mkdir -p /var/lib/windlass/agent/arm64/seccomp
    echo '{"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [{"names": ["mkdir", "mkdirat"], "action": "SCMP_ACT_ERRNO"}]}' \
        >/var/lib/windlass/agent/arm64/seccomp/no-mkdir.json
    windlass apply -f tests/vm/filtered.yaml --wait &&
        outcome default 'unshare -U true' | grep -x denied && outcome default 'mkdir /made' | grep -x allowed &&
        outcome custom 'unshare -U true' | grep -x allowed && outcome custom 'mkdir /made' | grep -x denied
}

memory_limit() { windlass exec filtered -c default -- cat /sys/fs/cgroup/memory.max | grep -x 33554432 && oom_kill; }

down_leaves_no_cgroup() { windlass down --purge --yes && [ ! -e /sys/fs/cgroup/kubepods ]; }

check up
[ -z "${failed:-}" ] || exit
check hello
check doctor
check exec_in_pod
check seccomp
check memory_limit
[ -z "${failed:-}" ] || { windlass get pods,events -o wide; tail -n 40 /var/lib/windlass/logs/*.log; }
check down_leaves_no_cgroup
