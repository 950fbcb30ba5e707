"""Tars and compressed streams are read as Go reads them, in limited memory."""

import gzip
import io
import lzma
import tarfile
import tracemalloc
from compression import zstd

import pytest

from tests.support.odd_layers import EXTENTS, SPARSE_DATA, SPARSE_SIZE, header, long_name, member, padded, pax, sparse
from windlass_oci.formats import tars
from windlass_oci.formats.streams import ArchiveError, as_archive_errors, decompressed

FILE = member("f", b"data")


def opened(data):
    return decompressed(io.BytesIO(data), 0, len(data), 1 << 30)


def entries(data):
    with as_archive_errors():
        return list(tars.TarReader(opened(data)))


@pytest.mark.parametrize(
    ("data", "names"),
    [
        pytest.param(b"", [], id="empty"),
        pytest.param(bytes(100), [], id="zeros"),
        pytest.param(FILE[:516], [b"f"], id="no padding"),
        pytest.param(FILE + bytes(512), [b"f"], id="one end block"),
        pytest.param(FILE + bytes(1024) + FILE, [b"f"], id="data after the end"),
        pytest.param(long_name(b"a") * 2000 + long_name(b"b") + FILE + FILE, [b"b", b"f"], id="chained names"),
        pytest.param(pax(("path", "a")) + pax(("uid", 1)) + FILE, [b"f"], id="chained pax"),
        pytest.param(pax(("path", "a"), kind=tarfile.XGLTYPE) + FILE, [b"f"], id="global pax"),
        pytest.param(pax(("size", 4)) + header("f") + padded(b"data") + FILE, [b"f", b"f"], id="pax size"),
        pytest.param(header("d", tarfile.DIRTYPE, 512) + FILE, [b"d/", b"f"], id="directory with a size"),
        pytest.param(header("f", patch={345: b"14000000000\0"}), [b"f"], id="GNU access time"),
        pytest.param(header("d" * 99 + "/f", tar_format=tarfile.USTAR_FORMAT), [b"d" * 99 + b"/f"], id="prefix"),
        pytest.param(member("BZh9"), [b"BZh9"], id="name like bzip2"),
        pytest.param(b"\x50\x2a\x4d\x18" + bytes(4) + zstd.compress(FILE), [b"f"], id="skippable frame"),
        pytest.param(lzma.compress(FILE) + lzma.compress(FILE), [b"f", b"f"], id="two xz streams"),
    ],
)
def test_odd_tar_is_read(data, names):
    assert [entry.name for entry in entries(data)] == names


def test_large_numbers_and_exact_times():
    binary, extended = entries(header("a", uid=1 << 31, mtime=-1) + pax(("mtime", "1700000000.123456789")) + FILE)
    assert (binary.uid, binary.mtime_ns, extended.mtime_ns) == (1 << 31, -(10**9), 1700000000_123456789)


@pytest.mark.parametrize("version", ["gnu", "0.0", "0.1", "1.0"])
def test_sparse_file(version):
    stream = opened(sparse("s", version) + FILE)
    reader = iter(tars.TarReader(stream))
    found = next(reader)
    assert (found.name, found.kind, found.size, found.extents) == (b"s", tarfile.REGTYPE, SPARSE_SIZE, EXTENTS)
    assert stream.read(600) == SPARSE_DATA[:600]
    assert next(reader).name == b"f"


def sparse_map(text):
    return pax(("GNU.sparse.size", 10), ("GNU.sparse.map", text)) + FILE


def rejected():
    yield "middle of a file", FILE[:514]
    yield "middle of a header", FILE[:300]
    yield "invalid header", b"g" + FILE[1:]
    yield "after the end", bytes(512) + FILE
    yield "invalid header", pax(("size", -512)) + FILE
    yield "invalid extended header", member("x", b"0 a=b\n", tarfile.XHDTYPE) + FILE
    yield "a name in the tar exceeds", long_name(b"n" * 5000) + FILE
    for text in ("0,2,1,2", "8,4", "0,1", "0,5,6,-1"):
        yield "invalid sparse map", sparse_map(text)
    yield "header of .* exceeds", header("x", tarfile.XHDTYPE, 2 << 20)
    endless_table = bytes(504) + padded(b"\1")[:8]
    yield "header of .* exceeds", header("s", tarfile.GNUTYPE_SPARSE, patch={482: b"\1"}) + endless_table * 3000
    version = pax(("GNU.sparse.major", 1), ("GNU.sparse.minor", 0))
    yield "header of .* exceeds", version + member("s", b"999999999\n" + b"0\n" * (1 << 20))


@pytest.mark.parametrize(("message", "data"), [pytest.param(*case, id=case[0]) for case in rejected()])
def test_invalid_tar_is_rejected(message, data):
    with pytest.raises(ArchiveError, match=message):
        entries(data)


@pytest.mark.parametrize("kind", [tarfile.GNUTYPE_LONGNAME, tarfile.XHDTYPE, tarfile.XGLTYPE])
def test_chain_of_headers_is_not_kept_in_memory(kind, monkeypatch):
    large = pax(("comment", "x" * 1_000_000), kind=kind)
    data = gzip.compress(large) * 30 + gzip.compress(long_name(b"f") + FILE)
    tracemalloc.start()
    try:
        assert len(entries(data)) == 1
        assert tracemalloc.get_traced_memory()[1] < 12 << 20
    finally:
        tracemalloc.stop()
    monkeypatch.setattr(tars, "MAX_TOTAL_HEADER_BYTES", 5 << 20)
    with pytest.raises(ArchiveError, match="extended headers of a tar exceed"):
        entries(data)


def test_decompressor_gets_no_huge_window():
    zstd_frame = b"\x28\xb5\x2f\xfd\x00" + bytes([(28 - 10) << 3]) + b"\x01\x00\x00"
    with pytest.raises(ArchiveError, match="too much memory"):
        entries(zstd_frame)
    xz = bytearray(lzma.compress(FILE, preset=0))
    xz[16] = 36  # the dictionary's size: 1 GiB
    xz[20:24] = gzip.zlib.crc32(xz[12:20]).to_bytes(4, "little")
    with pytest.raises(ArchiveError, match="Memory usage limit"):
        entries(bytes(xz))
