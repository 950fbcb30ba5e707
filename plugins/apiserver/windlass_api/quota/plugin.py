"""The built-in plugin `windlass-api-quota`: serves ResourceQuotas and charges writes to them."""

from windlass_kinds.registration import hook, kinds_hook, part

windlass_requires = ("windlass-kinds",)

# ResourceQuota is not served unless it is enforced.
register_kinds = kinds_hook("windlass_kinds.core.v1.quota.resource_quota", requires=("commit_wrappers/quota",))
register_commit_wrappers = hook(
    part("quota", "windlass_api.quota.charging:build", "charges writes to their namespace's ResourceQuotas")
)
