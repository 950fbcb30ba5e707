"""Public helpers for API objects: metadata, conditions, selectors, patches, quantities, durations and addresses.

Everything that this module imports is public. `windlass_kinds.objects` has the rules of particular kinds.
"""

from windlass.apimachinery.cloud_metadata import is_metadata_address
from windlass.apimachinery.decoding.normal import normal_status
from windlass.apimachinery.durations import parse as parse_duration
from windlass.apimachinery.durations import parse_seconds
from windlass.apimachinery.label_index import LabelIndex, Selection, SelectorIndex
from windlass.apimachinery.meta import (
    SUFFIX_ALPHABET,
    annotations_of,
    find_condition,
    get_condition,
    get_controller_of,
    has_condition,
    is_being_deleted,
    is_condition_true,
    is_controlled_by,
    is_ready,
    is_terminal,
    key_of,
    labels_of,
    namespaced_name,
    new_controller_ref,
    random_suffix,
    remove_condition,
    set_condition,
)
from windlass.apimachinery.names import (
    canonical_ip,
    is_extended,
    validate_cidr,
    validate_ip_address,
    validate_qualified_name,
)
from windlass.apimachinery.patches.patch import apply_json_patch, apply_merge_patch
from windlass.apimachinery.quantity import compare as compare_quantities
from windlass.apimachinery.quantity import cpu_millis, from_bytes, from_decimal, int_value, parse_quantity
from windlass.apimachinery.selectors import (
    LabelSelector,
    format_label_selector,
    from_label_selector,
    from_labels,
    parse_field_selector,
    parse_label_selector,
)

__all__ = [
    "SUFFIX_ALPHABET",
    "LabelIndex",
    "LabelSelector",
    "Selection",
    "SelectorIndex",
    "annotations_of",
    "apply_json_patch",
    "apply_merge_patch",
    "canonical_ip",
    "compare_quantities",
    "cpu_millis",
    "find_condition",
    "format_label_selector",
    "from_bytes",
    "from_decimal",
    "from_label_selector",
    "from_labels",
    "get_condition",
    "get_controller_of",
    "has_condition",
    "int_value",
    "is_being_deleted",
    "is_condition_true",
    "is_controlled_by",
    "is_extended",
    "is_metadata_address",
    "is_ready",
    "is_terminal",
    "key_of",
    "labels_of",
    "namespaced_name",
    "new_controller_ref",
    "normal_status",
    "parse_duration",
    "parse_field_selector",
    "parse_label_selector",
    "parse_quantity",
    "parse_seconds",
    "random_suffix",
    "remove_condition",
    "set_condition",
    "validate_cidr",
    "validate_ip_address",
    "validate_qualified_name",
]
