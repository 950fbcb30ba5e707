"""Role-based access control: a subject that is bound to a role has that role's permissions.

Permissions are additive.
"""
