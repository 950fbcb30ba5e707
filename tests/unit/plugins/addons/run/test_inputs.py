import os
import sys
import tempfile

import pytest

from tests.support.needs import unavailable_if
from windlass_run.streams.inputs import Input

pytestmark = unavailable_if(sys.platform != "linux", "needs tee(2)")


@pytest.fixture
def pipe():
    reading, writing = os.pipe2(os.O_NONBLOCK)
    with open(reading, "rb", 0) as reader, open(writing, "wb", 0) as writer, tempfile.TemporaryFile() as copy:
        yield Input(reading, copy), reader, writer


def test_a_short_input_stays_in_its_pipe_for_the_script(pipe):
    stdin, reader, writer = pipe
    assert stdin.kind() == "open"
    writer.write(b"a\n")
    assert (stdin.kind(), stdin.read(2)) == ("data", None)
    stdin.note_demand(2)
    writer.write(b"b\n")
    writer.close()
    assert (stdin.read(2), stdin.read(4), reader.read()) == (b"b\n", b"", b"a\nb\n")


def test_a_full_pipe_is_emptied_once_the_program_has_read_it(pipe):
    stdin, _, writer = pipe
    size = writer.write(b"a")
    stdin.read(0)
    while writer.write(bytes(3000)):
        size += 3000
    stdin.note_demand(len(stdin.read(0)) - 1)
    assert (stdin.read(size), writer.write(bytes(3000))) == (None, None)
    stdin.note_demand(size)
    writer.write(b"z" * 3000)
    assert stdin.read(size) == b"z" * 3000
