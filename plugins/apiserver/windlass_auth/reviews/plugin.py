"""The plugin `windlass-auth-reviews`: the access reviews, SelfSubjectReview and TokenReview."""

from windlass_kinds.registration import hook, part

register_api_resources = hook(
    part("reviews", "windlass_auth.reviews.reviews:endpoints", "the access reviews and SelfSubjectReview"),
    part("token-reviews", "windlass_auth.reviews.token_reviews:endpoints", "authenticates a token for another service"),
    tryfirst=True,  # discovery lists these groups before the other virtual ones
)
