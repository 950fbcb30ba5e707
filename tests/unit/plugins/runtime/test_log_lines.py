"""Long log lines, which runtimes store in pieces."""

from windlass.plugin.interfaces.runtime import LogLine
from windlass_runtime.log_lines import MAX_LINE_BYTES, LineJoiner

PIECES = [LogLine("1", "stdout", b"lo"), LogLine("2", "stderr", b"other\n"), LogLine("3", "stdout", b"ng\n")]


def test_streams_are_joined_separately():
    assert list(LineJoiner().feed(PIECES)) == [PIECES[1], LogLine("1", "stdout", b"long\n")]


def test_an_endless_line_is_not_buffered_whole():
    piece, joiner = LogLine("1", "stdout", b"x" * (MAX_LINE_BYTES // 2)), LineJoiner()
    assert [len(line.content) for line in joiner.feed([piece] * 3)] == [MAX_LINE_BYTES]
    assert list(joiner.flush()) == [piece]
