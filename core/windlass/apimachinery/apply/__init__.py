"""Server-side apply and field ownership (`metadata.managedFields`). Pure.

`fieldset` and `steps` implement sets of fields. `shapes` defines which parts of a value are owned separately, and how
values merge; `kinds` and `structural` derive shapes from schemas. `managers` updates the entries after a write, and
`envelope` stores them. `applying` performs an apply, with conflict detection and pruning. `batches` has the rules for
the objects of whole files.
"""
