#!/usr/bin/env bash
# The example runtime with crun, which shares each container's cgroup with Windlass.
source tests/vm/job.sh

example_runs_a_pod() {
    pip install --quiet --no-index --no-deps /opt/wheels/windlass_oci_runtime-*.whl &&
        windlass up --runtime oci && windlass hello &&
        kubectl exec deployment/hello -- cat /sys/fs/cgroup/memory.current
}

down_leaves_no_cgroup() { windlass down --purge --yes && [ ! -e /sys/fs/cgroup/kubepods ]; }

create_lan
check example_runs_a_pod
check oom_kill
check resize
[ -z "${failed:-}" ] || { kubectl get pods,events -o wide; tail -n 40 /var/lib/windlass/logs/*.log; }
check down_leaves_no_cgroup
