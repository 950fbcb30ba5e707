"""Public rules of PersistentVolumes, claims, StorageClasses, attachments and snapshots."""

from windlass.apimachinery.meta import annotations_of as annotations
from windlass_kinds.core.v1.volumes.access_modes import BETA_CLASS, storage_class_of
from windlass_kinds.core.v1.volumes.annotations import (
    BIND_COMPLETED,
    BOUND_BY_CONTROLLER,
    GRANTED_TO,
    MADE_BY_NODE,
    PROVISIONED_BY,
    SELECTED_NODE,
    STORAGE_PROVISIONER,
)
from windlass_kinds.core.v1.volumes.persistent_volume_claim_validation import requested_storage
from windlass_kinds.rules.claimed_volumes import (
    NO_PROVISIONER,
    PROVISIONER_FINALIZER,
    PROVISIONER_NODE,
    READ_WRITE_ONCE_POD,
    WAIT_FOR_FIRST_CONSUMER,
    claim_of,
    claims_of,
    fits_node,
    is_bound,
    is_claimed_by,
    is_owned,
    node_terms,
    storage_of,
)
from windlass_kinds.rules.remote_volumes import (
    OUT_OF_SERVICE,
    REMOTE_CLASS,
    has_remote_data,
    holder_of,
    is_fenced,
    is_remote,
    may_write,
    needs_grant,
    remote_class_of,
    snapshot_annotations,
)
from windlass_kinds.rules.snapshots import CONTENT_FINALIZER, IS_DEFAULT, RESTORED_CONTENT
from windlass_kinds.rules.storage_classes import is_default_class
from windlass_kinds.rules.volume_attaching import attachment_name, driver_of, is_attach_required, node_ids, unique_name
from windlass_kinds.rules.volume_matching import (
    claim_ref,
    content_to_restore,
    default_class,
    find_volume,
    free_volumes,
    has_class,
    is_free,
    keep_for,
    mismatch,
    requested,
)
