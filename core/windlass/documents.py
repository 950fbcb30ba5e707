"""Read the files that users write: text in any usual encoding, and YAML with line numbers, within limits.

`parse_yaml` gives every value the type that it has in a manifest. A format with other types, such as Compose's, starts
from `parse_untyped_documents`, and converts its scalars with `plain_value` and `scalar_value`.
"""

from windlass.apimachinery.parsing.jsonparse import Parsed
from windlass.apimachinery.parsing.scalars import plain_value, scalar_value
from windlass.apimachinery.parsing.yamlparse import Budget, Document, Position, parse_untyped_documents, parse_yaml
from windlass.apimachinery.parsing.yamlwrite import to_yaml
from windlass.config.text import KEEP_ENCRYPTED, EncodingError, decode_text, decrypted, is_encrypted

__all__ = [
    "KEEP_ENCRYPTED",
    "Budget",
    "Document",
    "EncodingError",
    "Parsed",
    "Position",
    "decode_text",
    "decrypted",
    "is_encrypted",
    "parse_untyped_documents",
    "parse_yaml",
    "plain_value",
    "scalar_value",
    "to_yaml",
]
