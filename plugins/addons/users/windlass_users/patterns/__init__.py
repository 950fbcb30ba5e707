"""Lets a user, such as a CI job, create namespaces whose names match a pattern.

A matching name grants nothing by itself. The user *owns* a namespace only if it has the record that admission wrote
when the user created it (`records.py`). Its *guards* are a Pod Security level, the isolation and a quota.

1. `authorizer.py` lets the user write a Namespace that is absent or owned. The cache may lag, so admission decides.
2. `namespace_admission.py` adds the record and the level to the Namespace itself, and keeps them there.
3. `creation.py` limits the number. Before the request returns, it creates the other guards, and last the RoleBinding
   (`guards.py`).
4. `content_admission.py` rejects pods while a guard is missing, and writes that would lift one.
5. `controller.py` deletes a namespace at its end, and completes one whose creation was interrupted.

The user has no permission in a namespace that does not exist: a watch would outlast its creation by an administrator.
Tools read before they create, so `absent.py` changes those denials to the responses that an administrator would get.
"""
