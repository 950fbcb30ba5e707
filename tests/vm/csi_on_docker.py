"""The CSI checks with the machine's Docker, and the directory that drivers' manifests name."""

from pathlib import Path

from tests.reference.csi.checks import check_calls, check_down
from tests.reference.csi.nodes import windlass_node


def main():
    with windlass_node("docker", Path("/var/lib/kubelet")) as node:
        try:
            check_calls(node)
            check_down(node)
        except BaseException:  # the machine powers off, and only the console is kept
            print(
                node.cluster.windlass("get", "events", "-A", "--kubeconfig", str(node.kubeconfig), check=False).stdout
            )
            print(
                node.cluster.run("tail", "-n40", str(node.cluster.data_dir / "logs/hostagent.log"), check=False).stdout
            )
            raise


if __name__ == "__main__":
    main()
