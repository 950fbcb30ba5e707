"""The expected results of tests/support/trust.py are those of a program in Go."""

import os
import subprocess

import pytest

from tests.support.trust import create_cases, serving


def kubectl_connects(case):
    with serving(case) as port:
        options = [f"--server=https://localhost:{port}", f"--certificate-authority={case.bundle}", "--token=t"]
        command = ["kubectl", f"--kubeconfig={os.devnull}", *options, "get", "--raw=/"]
        return subprocess.run(command, capture_output=True, check=False).returncode == 0


@pytest.mark.kubectl
@pytest.mark.openssl
def test_kubectl_trusts_the_same_servers(tmp_path):
    cases = create_cases(tmp_path)
    results = {name: kubectl_connects(case) for name, case in cases.items()}
    assert results == {name: case.is_trusted for name, case in cases.items()}
