"""The plugin `windlass-auth-tokens`: issues service account tokens. Their authenticator belongs to `windlass-auth`."""

from windlass.plugin.interfaces.restore import RestoreRules
from windlass_kinds.registration import hook, part

register_api_resources = hook(
    part(
        "tokens",
        "windlass_auth.service_accounts.service_account_tokens:endpoints",
        "serviceaccounts/token",
        requires=("kinds/ServiceAccount",),
    )
)
register_routes = hook(
    part(
        "token-issuer",
        "windlass_auth.service_accounts.service_account_tokens:routes",
        "the documents for verifying service account tokens",
    )
)
register_restore_rules = hook(RestoreRules("windlass-tokens", keep="windlass_auth.service_accounts.restoring:keep"))
