"""Read request bodies in Kubernetes' protobuf form.

kubectl's typed commands (`create configmap`, `drain`, ...) send `application/vnd.kubernetes.protobuf` and have no
fallback when a server rejects it. Responses stay JSON, which every client accepts beside protobuf. The field numbers
are those of the Go types (`decoding/gotypes.py`).
"""

from windlass.apimachinery.protobuf.decode import MEDIA_TYPE, decode_object

__all__ = ["MEDIA_TYPE", "decode_object"]
