"""The rules of a pod spec that Windlass 0.6 only warned about, so that running pods can violate them."""

from collections.abc import Iterator, Mapping
from typing import Any

from windlass.apimachinery import names
from windlass.apimachinery.meta import is_sidecar
from windlass.errors import FieldError
from windlass_kinds.addresses import validate_ip, values_at
from windlass_kinds.core.v1.containers.validation import validate_init_resize_policy

ADDRESSES = (("dnsConfig", "nameservers"), ("hostAliases", "ip"))


def validate_newer_rules(spec: Mapping[str, Any], path: str) -> Iterator[FieldError]:
    """Yield those errors of `validate_pod_spec` that come from these rules."""
    for steps in ADDRESSES:
        for place, address in values_at(spec, steps, path):
            if not names.validate_ip_address(address):
                yield from validate_ip(address, place)
    for index, container in enumerate(spec.get("initContainers") or ()):
        if not is_sidecar(container):
            yield from validate_init_resize_policy(container, f"{path}.initContainers[{index}]")
