"""Generate `gotypes.json` from the Go type information in a kube-apiserver binary (Linux, 64-bit, Go 1.23 to 1.26).

    python -m tests.reference.go_types PATH/kube-apiserver           # rewrite the table
    python -m tests.reference.go_types PATH/kube-apiserver --check   # exit 1 if the table differs

Even a stripped binary describes every struct for `reflect`: its fields, their types and their `json` and `protobuf`
tags. The layouts read here are those of Go's package `internal/abi`.
"""

import argparse
import json
import mmap
import re
import struct
import sys
from pathlib import Path

from windlass.apimachinery.decoding import gotypes

TABLE = Path(gotypes.__file__).with_suffix(".json")
VERSIONS = re.compile(r"(?!audit|testapigroup)\w+\.v1|autoscaling\.v2|policy\.v1beta1")
BOOL, INT32, INT64, UINT8, FLOAT64, MAP, POINTER, SLICE, STRING, STRUCT = 1, 5, 6, 8, 14, 21, 22, 23, 24, 25
SCALARS = {BOOL: "bool", INT32: "int", INT64: "int", FLOAT64: "float", STRING: "string"}
HEADER_BYTES, STRUCT_BYTES, FIELD_BYTES = 48, 80, 24
RELOCATED = b".data.rel.ro"
"""The section that has the types in a position-independent program."""


class Binary:
    """The type descriptors of a Go program, by address."""

    def __init__(self, path):
        with path.open("rb") as file:
            self.data = mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ)
        (table,) = struct.unpack_from("<Q", self.data, 0x28)
        size, count, names = struct.unpack_from("<HHH", self.data, 0x3A)
        headers = [struct.unpack_from("<I12xQQQ", self.data, table + index * size) for index in range(count)]
        start = headers[names][2]
        self.sections = {
            self.data[start + name : self.data.find(b"\0", start + name)]: place for name, *place in headers
        }
        is_relocatable = RELOCATED + b".typelink" in self.sections
        self.links = self.sections[RELOCATED * is_relocatable + b".typelink"]
        self.base, offset, _ = self.sections[RELOCATED if is_relocatable else b".rodata"]
        self.shift = self.base - offset

    def read(self, layout, address):
        return struct.unpack_from("<" + layout, self.data, address - self.shift)

    def kind(self, address):
        return self.read("B", address + 23)[0] & 31

    def element(self, address):
        return self.read("Q", address + HEADER_BYTES + (8 if self.kind(address) == MAP else 0))[0]

    def text(self, address):
        """Return a string that starts with its length, and the address after it."""
        low, high = self.read("BB", address)
        length, start = (low, address + 1) if low < 0x80 else (low & 0x7F | high << 7, address + 2)
        return self.read(f"{length}s", start)[0].decode(), start + length

    def label(self, offset):
        return self.text(self.base + offset + 1)[0]

    def name(self, address):
        """Return a struct's name as `core.v1.Pod`; '' if it is not part of Kubernetes."""
        is_named = self.read("B", address + 20)[0] & 1
        package = self.label(self.read("i", address + STRUCT_BYTES)[0]) if is_named else ""
        if not package.startswith("k8s.io/") or package.startswith("k8s.io/kubernetes/"):
            return ""
        plain = self.label(self.read("i", address + 40)[0]).rpartition(".")[2]
        parts = package.split("/")
        return ".".join([*parts[-2 if re.match(r"v\d", parts[-1]) else -1 :], plain])

    def fields(self, address):
        """Yield the tags and the type of each field of a struct."""
        first, count = self.read("QQ", address + HEADER_BYTES + 8)
        for index in range(count):
            name, field_type = self.read("QQ", first + index * FIELD_BYTES)
            go_name, after = self.text(name + 1)
            tags = self.text(after)[0] if self.read("B", name)[0] & 2 else ""
            yield {"go": go_name, **dict(re.findall(r'(\w+):"([^"]*)"', tags))}, field_type

    def structs(self):
        _, offset, size = self.links
        for (link,) in struct.iter_unpack("<i", self.data[offset : offset + size]):
            if self.kind(self.base + link) == POINTER and self.kind(found := self.element(self.base + link)) == STRUCT:
                yield found


def is_request_body(binary, address):
    name = binary.name(address)
    if name.startswith("policy.v1beta1."):
        return name.endswith(".Eviction")
    if not VERSIONS.fullmatch(name.rpartition(".")[0]):
        return False
    embedded = {tags["go"] for tags, _ in binary.fields(address) if "protobuf" in tags or tags["go"] == "TypeMeta"}
    return name == "meta.v1.DeleteOptions" or embedded >= {"TypeMeta", "ObjectMeta"}


def type_of(binary, address, table):
    """Return a type in the table's notation, and add the structs that it refers to."""
    kind = binary.kind(address)
    if kind in SCALARS:
        return SCALARS[kind]
    if kind == SLICE and binary.kind(binary.element(address)) == UINT8:
        return "bytes"
    if kind != STRUCT:
        return {POINTER: "*", SLICE: "[", MAP: "{"}[kind] + type_of(binary, binary.element(address), table)
    name = binary.name(address)
    if name not in table and name not in gotypes.OPAQUE:
        table[name] = []
        table[name] += rows_of(binary, address, table)
    return name


def rows_of(binary, address, table):
    for tags, field_type in binary.fields(address):
        if tags["go"] == "TypeMeta":
            continue  # protobuf has it in the envelope
        name, *options = tags.get("json", tags["go"]).split(",")
        number = int(tags["protobuf"].split(",")[1])
        row = [number, name, type_of(binary, field_type, table), "omitempty" in options]
        yield [*row, True] if "omitzero" in options else row


def generate(path):
    """Return the text of the table: one line for each struct."""
    binary, table = Binary(path), {}
    for address in binary.structs():
        if is_request_body(binary, address):
            type_of(binary, address, table)
    lines = [f'"{name}":{json.dumps(table[name], separators=(",", ":"))}' for name in sorted(table)]
    return "{\n" + ",\n".join(lines) + "\n}\n"


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("binary", type=Path)
    parser.add_argument("--check", action="store_true")
    arguments = parser.parse_args()
    if not arguments.check:
        TABLE.write_text(generate(arguments.binary))
    elif TABLE.read_text() != generate(arguments.binary):
        sys.exit(f"{TABLE} differs from the types in {arguments.binary}; run again without --check")
