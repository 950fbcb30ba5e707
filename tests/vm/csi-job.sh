#!/usr/bin/env bash
# A CSI driver in a privileged Docker container, which many test machines cannot start.
source tests/vm/job.sh

driver_gets_the_kubelets_calls() { python -m tests.vm.csi_on_docker; }

if [ "$BOOT" = 1 ]; then
    check driver_gets_the_kubelets_calls
fi
