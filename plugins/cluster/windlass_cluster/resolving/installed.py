"""Get a wheel of the Windlass that runs, whose source may no longer be on the machine."""

import base64
import csv
import hashlib
import io
import json
import sysconfig
import zipfile
from importlib import metadata
from pathlib import Path
from urllib.parse import urlsplit
from urllib.request import url2pathname

import windlass
from windlass.errors import PluginError
from windlass.version import OWN_DISTRIBUTION

WRITTEN_BY_INSTALLERS = frozenset({"INSTALLER", "RECORD", "REQUESTED", "direct_url.json", "uv_cache.json"})


def own_source(directory: Path) -> Path:
    """Return the clone of an editable installation, or else write a wheel into `directory`. Raises PluginError."""
    # A clone's egg-info or a plugin's folder may come earlier on the module path.
    places = [str(Path(windlass.__file__).parents[1]), sysconfig.get_path("purelib")]
    for distribution in metadata.distributions(name=OWN_DISTRIBUTION, path=places):
        origin = json.loads(distribution.read_text("direct_url.json") or "{}")
        if origin.get("dir_info", {}).get("editable"):
            return Path(url2pathname(urlsplit(origin["url"]).path))
        if distribution.read_text("RECORD"):
            return repack(distribution, directory)
    raise PluginError("the files of this Windlass were not recorded by pip or uv; give its wheel or a clone's folder")


def repack(distribution: metadata.Distribution, directory: Path) -> Path:
    """Write the wheel of an installed distribution that has only Python code. Raises PluginError."""
    stem = f"{distribution.name.replace('-', '_')}-{distribution.version}"
    info = f"{stem}.dist-info"
    path = directory / f"{stem}-py3-none-any.whl"
    record = io.StringIO()
    rows = csv.writer(record, lineterminator="\n")
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED, strict_timestamps=False) as wheel:
        for name in _packed_names(distribution, info):
            file = Path(str(distribution.locate_file(name)))
            try:
                content = file.read_bytes()
            except OSError as error:
                raise PluginError(f"cannot read {file}: {error.strerror}; install Windlass again") from None
            wheel.write(file, name)
            digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()
            rows.writerow([name, f"sha256={digest}", len(content)])
        rows.writerow([f"{info}/RECORD", "", ""])
        wheel.writestr(f"{info}/RECORD", record.getvalue())
    return path


def _packed_names(distribution: metadata.Distribution, info: str) -> list[str]:
    """Return the recorded files without those that an installer creates. `Distribution.files` omits missing ones."""
    names = []
    for name, *_ in filter(None, csv.reader((distribution.read_text("RECORD") or "").splitlines())):
        folder, _, base = name.rpartition("/")
        is_script = name.startswith(("../", "/"))
        is_bookkeeping = folder == info and base in WRITTEN_BY_INSTALLERS
        if not (is_script or is_bookkeeping or name.endswith(".pyc")):
            names.append(name)
    return names
