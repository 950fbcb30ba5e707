"""Unusual images. Each has busybox as its lowest layer, and its own files below /t."""

import json
import tarfile
from compression import zstd
from dataclasses import dataclass, field

from tests.support.odd_layers import header, long_name, member, padded, pax, sparse
from tests.support.registries import packed

SYM, LNK, DIR, FIFO = tarfile.SYMTYPE, tarfile.LNKTYPE, tarfile.DIRTYPE, tarfile.FIFOTYPE
CHR, BLK = tarfile.CHRTYPE, tarfile.BLKTYPE
OLD = 1_000_000_000
FILE = member("t/file", b"whole", mtime=OLD)


@dataclass
class Odd:
    """`settings` is JSON text that follows `Cmd` in the `config` table, and `top` follows that table."""

    layers: list = field(default_factory=list)
    settings: str = ""
    top: str = ""
    pack: object = packed
    manifest: object = bytes


def folder(name, mode=0o755, **fields):
    return header(name, DIR, mode=mode, mtime=OLD, **fields)


def link(name, target, kind=SYM, **fields):
    return header(name, kind, linkname=target, **{"mtime": OLD + 1, **fields})


def device(name, kind, major, minor):
    return header(name, kind, devmajor=major, devminor=minor, mode=0o660, gid=6, mtime=OLD)


def setting(**fields):
    return Odd(settings=json.dumps(fields)[1:-1])


TREE = folder("t") + folder("t/d", 0o750, uid=5) + member("t/d/old") + member("t/d/kept") + FILE
IMAGES = {
    "no-padding": Odd([FILE[:517]]),
    "no-end-blocks": Odd([FILE]),
    "one-end-block": Odd([FILE + bytes(512)]),
    "data-after-the-end": Odd([FILE + bytes(1024) + member("t/ignored")]),
    "truncated": Odd([FILE[:514]]),
    "zero-bytes": Odd([b"", FILE, bytes(1024)]),
    "zstd": Odd([FILE], pack=zstd.compress),
    "uncompressed": Odd([b"", FILE], pack=bytes),
    "gzip-members": Odd([FILE], pack=lambda tar: packed(tar[:100]) + packed(tar[100:])),
    "repeated-layer": Odd([FILE, member("t/.wh.file"), FILE]),
    "many-layers": Odd([member(f"t/{number}") for number in range(119)]),
    "dots": Odd([member("t/a/../b") + member("../t/above") + member("/t//c/./d") + link("t/e", "t/x/../b", LNK)]),
    "root-entry": Odd([folder("./", 0o700, uid=5) + FILE]),
    "long-names": Odd([long_name(b"t/first") + long_name(b"t/" + b"n" * 200) + FILE + pax(("path", "t/\xe4")) + FILE]),
    "raw-name": Odd([long_name(b"t/\xff\xfe") + FILE]),
    "name-too-long": Odd([long_name(b"t/" + b"n" * 300) + FILE]),
    "pax-chain": Odd([pax(("uid", 7)) + pax(("gid", 8), ("mtime", "1000000000.123456789")) + FILE]),
    "pax-global": Odd([pax(("uid", 7), kind=tarfile.XGLTYPE) + FILE]),
    "pax-size": Odd([pax(("size", 4)) + header("t/f") + padded(b"data") + FILE]),
    "old-types": Odd([header("t/d/", tarfile.AREGTYPE, mode=0o711) + member("t/f", b"x", tarfile.AREGTYPE)]),
    "gnu-times": Odd([header("t/f", patch={345: b"14000000000\0"})]),
    "sparse-pax": Odd([b"".join(sparse(f"t/{version}", version) for version in ("0.0", "0.1", "1.0"))]),
    "sparse-gnu": Odd([sparse("t/gnu", "gnu")]),
    "contiguous": Odd([member("t/f", b"x", tarfile.CONTTYPE)]),
    "devices": Odd([device("t/tty", CHR, 4, 0) + device("t/disk", BLK, 254, 0) + link("t/same", "t/tty", LNK)]),
    "device-whiteout": Odd([TREE, folder("t") + device("t/file", CHR, 0, 0)]),
    "modes-and-times": Odd(
        [
            folder("t", 0o1777)
            + folder("t/d", 0o2550, uid=3, gid=4)
            + header("t/d/fifo", FIFO, mode=0o622, uid=5, mtime=OLD + 2)
            + link("t/d/link", "/nowhere", uid=6)
            + member("t/d/setuid", mode=0o6755, uid=1 << 30)
            + member("t/d/ancient", mtime=-5)
        ]
    ),
    "hard-link-attributes": Odd([FILE + link("t/hard", "/t/file", LNK, mode=0o600, uid=9)]),
    "hard-link-to-symlink": Odd([FILE + link("t/soft", "file") + link("t/hard", "t/soft", LNK, mode=0o600)]),
    "hard-link-to-nothing": Odd([link("t/hard", "t/missing", LNK)]),
    "hard-link-to-lower-layer": Odd([FILE, link("t/hard", "t/file", LNK)]),
    "implied-directories": Odd([TREE, member("t/d/new/deep")]),
    "replaced-types": Odd([TREE, member("t/d") + folder("t/file") + member("t/x") + folder("t/x") + FILE]),
    "own-symlink-as-parent": Odd([TREE + link("t/l", "d") + member("t/l/new") + link("t/m", "/t/n") + member("t/m/f")]),
    "lower-symlink-as-parent": Odd([TREE + link("t/l", "d"), member("t/l/new")]),
    "lower-file-as-parent": Odd([TREE, member("t/file/new")]),
    "whiteouts": Odd([TREE, folder("t") + folder("t/d") + member("t/d/.wh.old") + member("t/.wh.file")]),
    "opaque": Odd([TREE, folder("t") + folder("t/d") + member("t/d/new") + member("t/d/.wh..wh..opq")]),
    "key-case": setting(user="1000", Workingdir="/bin", ENV=["PATH=/bin", "A=b"]),
    "repeated-keys": Odd(settings='"User": "1", "user": "2", "User": null', top='"CONFIG": {"WorkingDir": "/new"}'),
    "user-with-group": setting(User="1000:5"),
    "nulls": setting(Env=None, Entrypoint=None, Volumes=None, User=None, Labels=None),
    "odd-environment": setting(Env=["PATH=/bin", "A=1", "A=2", "B=", "C=x=y"]),
    "user-is-a-number": setting(User=1000),
    "entrypoint-is-a-string": setting(Entrypoint="/bin/sh"),
    "manifest-key-case": Odd(
        [FILE], manifest=lambda data: data.replace(b'"layers"', b'"Layers"').replace(b'"size"', b'"SIZE"')
    ),
    "other-architecture": Odd(top='"architecture": "s390x"'),
}
