"""Serving the kinds that CustomResourceDefinitions declare.

1. A CustomResourceDefinition is stored like any other object, once its schemas are found to be structural.
2. Every API server runs `controller.py`, which accepts a definition's names if they are free. When a
   definition is deleted, it deletes the custom resources first.
3. `custom_kinds.py` keeps the scheme in sync with the definitions. `windlass_kinds.apiextensions.custom` turns
   each into a `KindDefinition` with a structural schema and a strategy that evaluates its CEL rules. From there on,
   built-in and custom kinds take the same path.
4. Missing defaults are filled in when an object enters the watch cache, and again when its definition changes, so
   reads can still send cached bytes. An update is validated only for the values that it changes
   (`apimachinery/structural/correlation.py`).

Differences from Kubernetes:

- A field that is removed from a schema is pruned at the object's next write, not when it is read.
- An update may keep a value that violates a newer rule, without a warning, even if the rule cannot be evaluated. A
  change of metadata alone is not checked against the rules at the object's root. A list that changes must have no
  duplicates, even if it had some before.
"""
