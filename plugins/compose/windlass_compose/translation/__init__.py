"""Translates the model of a Compose project into manifests."""

from windlass_compose.translation.inputs import LocalReader, Translation, TranslationError
from windlass_compose.translation.project import translate

__all__ = ["LocalReader", "Translation", "TranslationError", "translate"]
