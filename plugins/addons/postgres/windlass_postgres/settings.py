"""The configuration that all of Patroni's instances share. Pure."""

from windlass import Obj, ObjView
from windlass.objects import int_value

RESERVED = frozenset(
    {
        "cluster_name",
        "config_file",
        "data_directory",
        "fsync",
        "full_page_writes",
        "hba_file",
        "hot_standby",
        "ident_file",
        "listen_addresses",
        "port",
        "restore_command",
        "wal_log_hints",
    }
)
RESERVED_PREFIXES = ("archive_", "primary_", "recovery_", "ssl", "synchronous_", "unix_socket_")
MEBIBYTE = 1 << 20


def is_reserved(parameter: str) -> bool:
    """Return whether users may not set one of PostgreSQL's settings."""
    return parameter in RESERVED or parameter.startswith(RESERVED_PREFIXES)


def patroni_config(spec: ObjView, *, is_synchronous: bool) -> Obj:
    """Return Patroni's dynamic configuration."""
    quarter = int_value(spec["size"]) // 4 // MEBIBYTE
    defaults = {
        "dynamic_shared_memory_type": "sysv",  # a container's /dev/shm is too small for parallel queries
        "max_slot_wal_keep_size": f"{quarter}MB",  # a lost standby must not fill the others' disks
        "max_wal_size": f"{min(quarter, 1024)}MB",
        "wal_receiver_timeout": "10s",
        "wal_retrieve_retry_interval": "500ms",  # commits wait until a standby has found the new primary
        "wal_sender_timeout": "10s",
    }
    return {
        "ttl": 20,
        "loop_wait": 1,
        "retry_timeout": 9,  # the most that the lease allows; the API pauses while ZooKeeper elects a leader
        "failsafe_mode": True,
        "synchronous_mode": "quorum" if is_synchronous else False,
        "synchronous_mode_strict": is_synchronous,
        "member_slots_ttl": "24h",
        "primary_start_timeout": 20,
        "postgresql": {
            "use_pg_rewind": True,
            "remove_data_directory_on_rewind_failure": True,
            "parameters": defaults | (spec.get("parameters") or {}),
        },
    }
