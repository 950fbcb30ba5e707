"""Public rules of PersistentVolumes, claims, StorageClasses, attachments and snapshots."""

from windlass.apis.core.v1.volumes.access_modes import BETA_CLASS, storage_class_of
from windlass.apis.core.v1.volumes.claimed_volumes import (
    BIND_COMPLETED,
    MADE_BY_NODE,
    NO_PROVISIONER,
    PROVISIONED_BY,
    PROVISIONER_FINALIZER,
    PROVISIONER_NODE,
    READ_WRITE_ONCE_POD,
    SELECTED_NODE,
    STORAGE_PROVISIONER,
    WAIT_FOR_FIRST_CONSUMER,
    annotations,
    claim_of,
    claims_of,
    fits_node,
    is_bound,
    is_claimed_by,
    is_owned,
    node_terms,
    storage_of,
)
from windlass.apis.core.v1.volumes.matching import (
    BOUND_BY_CONTROLLER,
    claim_ref,
    default_class,
    find_volume,
    free_volumes,
    has_class,
    is_free,
    keep_for,
    mismatch,
    requested,
)
from windlass.apis.core.v1.volumes.persistent_volume_claim_validation import requested_storage
from windlass.apis.snapshot.v1 import CONTENT_FINALIZER, IS_DEFAULT, RESTORED_CONTENT, content_to_restore
from windlass.apis.storage.v1.attaching import attachment_name, driver_of, is_attach_required, unique_name
from windlass.apis.storage.v1.storage_class import is_default_class
