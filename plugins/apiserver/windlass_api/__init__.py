"""The API server's features: CRDs, webhooks, aggregation, subresources, quota, Service addresses and flow control.

Core serves the generic verbs on any kind, and `windlass_kinds` declares the kinds. This package has what goes beyond
storing one object. Most folders are a plugin of their own, which can be blocked alone. A folder's `plugin.py` shows
which hooks it uses, and names its code without importing it, because every process loads that module.

The features attach in these ways:

- A resource or subresource with its own handlers, such as `binding/`, `eviction/`, `connections/` and `manifests/`.
  `eviction/` is a short example.
- A *commit wrapper*, which reserves something before a write and releases it if the commit fails: `quota/` and
  `services/`. A store commits one object at a time, so no transaction could do that. `tenancy/` uses one to check
  other objects under a lock.
- Admission that users configure with objects: `webhooks/` and `policies/`, which share `dynamic_admission/`.
- Kinds and groups that appear while the server runs: `crds/` and `aggregation/`.
- Middleware, such as `flowcontrol/`.

All of it runs on the event loop of every API server. So it must not block, and state that servers must agree on belongs
in the store. Unlike add-ons, these plugins may import listed private parts of core, to write without a client's cost.
"""
