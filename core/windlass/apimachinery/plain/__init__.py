"""Ordinary marshmallow fields, validators and hooks in a plugin's kind.

Decoding, OpenAPI, patches and server-side apply all read the declarations of `windlass.apimachinery.schema`. So
`schemas.py` translates a plugin's schema into those once, when its kind is registered. Each translated field and schema
keeps the marshmallow object that it came from as its `origin`, which `decoding/translated.py` calls. A schema that uses
no such feature is not translated, and costs nothing.

The compiled decoder still walks the object, because `Schema.load` stops at "invalid". The registry needs more: an
invalid value stays in the result, so that an update can keep what an earlier version of the plugin stored.
"""
