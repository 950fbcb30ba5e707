"""The program that runs a build backend inside the image."""

import hashlib
from pathlib import Path

from windlass_images.building.backends import runner


def test_an_edit_of_the_program_comes_with_a_decision_about_cached_results():
    directory = Path(runner.__file__).parent
    program = b"".join((directory / name).read_bytes() for name in runner.PROGRAM_FILES)
    advice = "change PROGRAM_VERSION if the edit can change a result; in any case, update this digest"
    assert hashlib.sha256(program).hexdigest()[:16] == "767ece70d46693d0", advice
