"""Prints `NAME, MODEL, MEBIBYTES` for GPUs, from NVIDIA's management library: `python nvml.py LIBRARY NAME...`.

This is a program of its own, because the library can hang or crash with its driver. Standard library only.
"""

import ctypes
import sys

NAME_BYTES = 96
"""NVML_DEVICE_NAME_V2_BUFFER_SIZE."""


def describe(library: ctypes.CDLL, name: str) -> str:
    """Return the line of a GPU that is named by index or UUID, or '' if the library does not know it."""
    device = ctypes.c_void_p()
    if name.isdecimal():
        status = library.nvmlDeviceGetHandleByIndex_v2(int(name), ctypes.byref(device))
    else:
        status = library.nvmlDeviceGetHandleByUUID(name.encode(), ctypes.byref(device))
    model = ctypes.create_string_buffer(NAME_BYTES)
    if status or library.nvmlDeviceGetName(device, model, NAME_BYTES):
        return ""
    total_free_used = (ctypes.c_ulonglong * 3)()  # stays 0 for a GPU that shares the machine's memory
    library.nvmlDeviceGetMemoryInfo(device, total_free_used)
    return f"{name}, {model.value.decode(errors='replace')}, {total_free_used[0] >> 20}\n"


def main(path: str, *names: str) -> None:
    """Describe the GPUs."""
    library = ctypes.CDLL(path)
    status = library.nvmlInit_v2()
    if status:
        sys.exit(f"nvmlInit failed with the code {status}")
    sys.stdout.writelines(describe(library, name) for name in names)
    library.nvmlShutdown()


if __name__ == "__main__":
    main(*sys.argv[1:])
