"""What a new machine runs to join. Pure."""

import json
import shlex

from windlass import ObjView
from windlass_cluster.join_tokens import JoinToken
from windlass_pools.provider import NewMachine

TOKEN_FILE = "/run/windlass-join-token"  # noqa: S105 - a path


def new_machine(name: str, spec: ObjView, token: JoinToken) -> NewMachine:
    """Return a machine's first-boot data. The script keeps the token out of the list of processes."""
    join = [*token.command, "--node-name", name, "--wait", f"{spec['joinTimeoutSeconds']}s"]
    join += spec.get("joinOptions") or ()
    # cloud-init runs `runcmd` as one script, which by itself continues after a failure.
    strict = ["set -eu", f"trap 'rm -f {TOKEN_FILE}' EXIT"]
    commands = [shlex.join([*join, "--token-file", TOKEN_FILE]), "windlass service install"]
    script = ["#!/bin/sh", *strict, f"(umask 077; echo {token.value} >{TOKEN_FILE})", *commands]
    token_file = {"path": TOKEN_FILE, "permissions": "0600", "content": token.value}
    cloud_config = json.dumps({"write_files": [token_file], "runcmd": [*strict, *commands]}, indent=2)  # JSON is YAML
    return NewMachine(
        name=name,
        user_data=f"#cloud-config\n{cloud_config}\n",
        script="\n".join(script) + "\n",
        join_command=(*join, "--token", token.value),
    )
