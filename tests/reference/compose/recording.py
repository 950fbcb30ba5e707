"""The reference's verdicts on the project's own cases, so that CI can check them without the reference."""

import hashlib
import lzma
from pathlib import Path

import orjson

from tests.reference.compose import keys, projects

FILE = Path(__file__).with_name("recorded.json.xz")


def own_cases():
    """Return the cases by a digest of their content."""
    cases = [*keys.cases(), *projects.cases()]
    return {hashlib.sha256(orjson.dumps(case)).hexdigest()[:12]: case for case in cases}


def load():
    return orjson.loads(lzma.decompress(FILE.read_bytes()))


def save(verdicts):
    FILE.write_bytes(lzma.compress(orjson.dumps(verdicts)))
