"""Each series that kube-prometheus-stack reads from a part that Windlass has is exported, or listed in the manual."""

import re

from tests.meta.reference import metrics
from tests.support.repository import ROOT

READ = """
    aggregator_unavailable_apiservice aggregator_unavailable_apiservice_total
    apiserver_client_certificate_expiration_seconds apiserver_request_sli_duration_seconds
    apiserver_request_terminations_total apiserver_request_total
    container_cpu_cfs_periods_total container_cpu_cfs_throttled_periods_total container_cpu_usage_seconds_total
    container_fs_reads_bytes_total container_fs_reads_total container_fs_writes_bytes_total container_fs_writes_total
    container_memory_cache container_memory_rss container_memory_swap container_memory_working_set_bytes
    go_goroutines kubernetes_build_info
    kubelet_certificate_manager_client_expiration_renew_errors kubelet_certificate_manager_client_ttl_seconds
    kubelet_certificate_manager_server_ttl_seconds kubelet_server_expiration_renew_errors
    kubelet_cgroup_manager_duration_seconds kubelet_evictions kubelet_node_config_error kubelet_node_name
    kubelet_pleg_relist_duration_seconds kubelet_pleg_relist_interval_seconds
    kubelet_pod_start_duration_seconds kubelet_pod_worker_duration_seconds kubelet_running_containers kubelet_running_pods
    kubelet_runtime_operations_duration_seconds kubelet_runtime_operations_errors_total kubelet_runtime_operations_total
    kubelet_volume_stats_available_bytes kubelet_volume_stats_capacity_bytes kubelet_volume_stats_inodes
    kubelet_volume_stats_inodes_free kubelet_volume_stats_inodes_used kubelet_volume_stats_used_bytes
    rest_client_request_duration_seconds rest_client_requests_total
    storage_operation_duration_seconds storage_operation_errors_total volume_manager_total_volumes
"""


def first_cells(text):
    return {name for cell in re.findall(r"^\|([^|]*)\|", text, re.MULTILINE) for name in re.findall(r"`(\w+)`", cell)}


def test_each_series_is_exported_or_listed():
    exported = first_cells("\n".join(metrics.render()))
    manual = (ROOT / "docs/reference/monitoring.md").read_text(encoding="utf-8")
    listed = first_cells(manual.partition("### kube-prometheus-stack")[2].partition("\n## ")[0])
    assert set(READ.split()) - exported - listed == set()
