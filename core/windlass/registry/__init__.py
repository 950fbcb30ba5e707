"""From a decoded request to the store: decode, default, admit, validate, commit. Knows nothing of HTTP.

Every kind has the same life cycle, so it is written once. A kind contributes only a schema and a *strategy*, the pure
methods that default and validate it (`windlass.apimachinery.scheme`). Add a kind's rule there, not here.

`registries.py` finds the `Registry` of a kind, and `registry.py` lists its verbs, which `generic/` implements. Read
`generic/create.py` first, then `generic/update.py`. All of them share one `Backend`.

- Reads come from the watch cache. A consistent read waits until the cache has reached the store's revision.
- An update starts from the cached object, and commits only if that revision is still current. Otherwise all its steps
  run again (`current.py`), so a step must be safe to repeat.
- A write changes one object, in `commit.py`. What it needs beyond that, such as quota or an address, is reserved by a
  *commit wrapper*, which releases it if the commit fails.
- A leader's write is *fenced*: it commits only while its Lease names it (`fencing.py`), so a former leader can do no
  harm.
- The cache has each object in its kind's storage version. Other versions are converted for each request
  (`conversion.py`).

kubectl and controllers match on some error messages, so `errors.py` has Kubernetes' wording.
"""
