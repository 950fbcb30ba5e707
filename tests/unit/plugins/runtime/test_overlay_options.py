"""A data directory's path stays one value in overlayfs' options."""

from pathlib import Path

from windlass_runtime.linux.rootfs import overlay_options


def test_separators_in_a_path_are_escaped():
    assert overlay_options("1:0", Path(r"/a,b\c")) == r"lowerdir=1:0,upperdir=/a\,b\\c/upper,workdir=/a\,b\\c/work"
