#!/usr/bin/env bash
# The encrypted network on the kernel's WireGuard, which many test machines lack.
source tests/vm/job.sh

python -u -m tests.vm.wireguard_job
