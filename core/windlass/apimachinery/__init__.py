"""Pure building blocks of the API: schemas, decoding, patches, selectors, quantities and OpenAPI.

Objects are plain JSON values (`types.py`), not instances of classes. A schema describes them and never wraps them, so
the same code serves built-in kinds, plugins' kinds and CRDs. This package is below both the client and the server, and
imports neither.

A kind's fields are declared once, and the rest is derived from that declaration:

- `schema.py` declares the fields, with marshmallow. `scheme.py` adds a *strategy*, which is the behaviour, to give a
  `KindDefinition`. The *scheme* is the table of all kinds that a process serves.
- `decoding/` compiles a schema into a decoder, because marshmallow's own is too slow for every request.
- `patches/` and `apply/` take from it how lists merge, and `openapi/` publishes it for `kubectl explain`.
- `plain/` accepts ordinary marshmallow fields in a plugin's kind, and `structural/` the OpenAPI schema of a CRD.

The other modules each implement one of Kubernetes' formats, such as `selectors.py`, `quantity.py` and `names.py`. They
follow Kubernetes in corner cases and in messages, because a manifest must mean the same in both. Plugins import
`windlass.kinds` and `windlass.objects` instead, since this package is not public.
"""
