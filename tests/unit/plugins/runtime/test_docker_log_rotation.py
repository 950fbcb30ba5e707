"""Docker's own following skips or repeats files at a rotation. Reading without following is correct."""

import struct

import pytest

from windlass import RuntimeDriverError
from windlass_runtime.docker.logs import ContainerLog

START = 1_893_456_000


class Engine:
    """The container writes the lines up to 30. Its log is rotated after the tenth, where following goes to `resumes_at`."""

    def __init__(self, file, resumes_at, oldest_kept=0):
        self.oldest_kept = oldest_kept
        self.file, self.resumes_at, self.is_rotated = file, resumes_at, False
        file.touch()

    async def stream(self, _path, params):
        numbers = range(max(int(float(params.get("since", START))) - START, self.oldest_kept), 30)
        if params["follow"] == "1" and not self.is_rotated:
            for number in range(10):
                yield frame(number)
            self.file.rename(self.file.with_suffix(".1"))
            self.file.touch()
            self.is_rotated, numbers = True, range(self.resumes_at, 30)
        for number in numbers:
            yield frame(number)


def frame(number):
    data = b"2030-01-01T00:00:%02d.000000001Z %d\n" % (number, number)
    return struct.pack(">BxxxI", 1 + number % 2, len(data)) + data


@pytest.mark.parametrize("resumes_at", [0, 9, 20, 30])
async def test_each_line_is_followed_once(tmp_path, resumes_at):
    log = ContainerLog(Engine(tmp_path / "log", resumes_at), "id", tty=False, file=str(tmp_path / "log"))
    assert [int(line.content) async for line in log.lines(follow=True, since=0, tail=-1)] == list(range(30))


async def test_lines_that_were_rotated_out_end_the_stream_with_an_error(tmp_path):
    log = ContainerLog(Engine(tmp_path / "log", 20, oldest_kept=15), "id", tty=False, file=str(tmp_path / "log"))
    lines = log.lines(follow=True, since=0, tail=-1)
    assert [int((await anext(lines)).content) for _ in range(10)] == list(range(10))
    with pytest.raises(RuntimeDriverError, match="rotation has deleted"):
        await anext(lines)
