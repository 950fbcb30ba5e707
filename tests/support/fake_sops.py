"""A fake `sops` program, and files in its formats. Its cipher is base64, and its checksum is of the values in order."""

import base64
import hashlib
import json
import os
import re
import sys

VALUE = re.compile(r"ENC\[AES256_GCM,data:([^,]*),iv:AA==,tag:AA==,type:str\]")
METADATA = {"yaml": r"^sops:\n(?: .*\n)*", "dotenv": r"^sops_.*\n", "ini": r"^\[sops\]\n(?:.*\n)*"}


def enc(value):
    data = base64.b64encode(os.fsencode(value)).decode()
    return f"ENC[AES256_GCM,data:{data},iv:AA==,tag:AA==,type:str]"


def _mac(text):
    return enc(hashlib.sha256(str(VALUE.findall(text)).encode()).hexdigest())


def yaml_file(*documents):
    metadata = f"sops:\n    mac: {_mac(''.join(documents))}\n    version: 3.13.1\n"
    return "---\n".join(document + metadata for document in documents)


def env_file(**values):
    text = "".join(f"{name}={enc(value)}\n" for name, value in values.items())
    return f"{text}sops_mac={_mac(text)}\nsops_version=3.13.1\n"


def ini_file(text):
    return f"{text}[sops]\nmac = {_mac(text)}\n"


def json_file(value):
    return json.dumps(value | {"sops": {"mac": _mac(json.dumps(value))}}, indent="\t")


def binary_file(content):
    return json_file({"data": enc(content)})


def install(directory, monkeypatch):
    """Make the program the only one on the PATH, with a key."""
    from windlass.config import sops  # the program runs without Windlass

    sops._run.cache_clear()
    directory.mkdir()
    program = directory / "sops"
    program.write_text(f'#!/bin/sh\nexec "{sys.executable}" -IS "{__file__}" "$@"\n')
    program.chmod(0o755)
    monkeypatch.setenv("PATH", str(directory))
    monkeypatch.setenv("SOPS_AGE_KEY", "key")
    return program


def main():
    if "SOPS_AGE_KEY" not in os.environ:
        sys.exit("Failed to get the data key")
    file_format = sys.argv[sys.argv.index("--input-type") + 1]
    encrypted = sys.stdin.buffer.read().decode()
    if file_format in METADATA:
        text = re.sub(METADATA[file_format], "", encrypted, flags=re.MULTILINE)
    else:
        document = json.loads(encrypted)
        del document["sops"]
        text = document["data"] if file_format == "binary" else json.dumps(document)
    if _mac(text) not in encrypted and "--ignore-mac" not in sys.argv:
        sys.exit(51)
    sys.stdout.buffer.write(os.fsencode(VALUE.sub(lambda found: os.fsdecode(base64.b64decode(found[1])), text)))


if __name__ == "__main__":
    main()
