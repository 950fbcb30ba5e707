"""The life cycle of ResourceClaims: creation from templates, reservation, and release when their pods terminate."""
