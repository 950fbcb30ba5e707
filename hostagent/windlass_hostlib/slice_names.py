"""The names under which systemd manages a pod's cgroup."""


def slice_names(parent: str) -> list[str]:
    """Return the slices of a path, outermost first: /kubepods/burstable/podX is kubepods-burstable-podX.slice. Pure."""
    parts = [part.replace("-", "_") for part in parent.split("/") if part]
    return ["-".join(parts[: end + 1]) + ".slice" for end in range(len(parts))]
