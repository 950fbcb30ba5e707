"""What a runtime must apply for devices that are named as in the Container Device Interface (CDI).

Device nodes, mounts, variables and groups arrive in the usual fields of `ContainerConfig`, so every runtime applies
them. The rest is in `ContainerConfig.cdi`, which only a runtime with the feature `cdi` receives.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class CdiHook:
    """An OCI hook. `args` includes the program's name, `env` has `NAME=VALUE`, and a timeout of 0 means none.

    `stage` is prestart, createRuntime, createContainer, startContainer, poststart or poststop.
    """

    stage: str
    path: str
    args: Sequence[str] = ()
    env: Sequence[str] = ()
    timeout_seconds: int = 0


@dataclass(frozen=True, slots=True)
class CdiEdits:
    """The edits that have no other field. A runtime applies them, or has its daemon inject the devices.

    - `names`: the devices, such as `nvidia.com/gpu=0`.
    - `files`: the specifications that define them.
    - `mount_options`: `nosuid`, `nodev` and `noexec`, by the `container_path` of a mount.
    - `tmpfs`: the options of each tmpfs, by its path in the container. Only with the feature `cdi_tmpfs`.
    - `outdated`: if set, why a daemon must not inject the devices from `files`: it would use a wrong device number.
    """

    names: Sequence[str]
    files: Sequence[str] = ()
    hooks: Sequence[CdiHook] = ()
    mount_options: Mapping[str, Sequence[str]] = field(default_factory=dict)
    tmpfs: Mapping[str, Sequence[str]] = field(default_factory=dict)
    outdated: str = ""
