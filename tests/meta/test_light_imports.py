"""What a process does not use it does not import: every megabyte counts four times in an idle cluster."""

import subprocess
import sys

import pytest

HEAVY = "docker requests pyroute2 aiohttp numpy kazoo falcon uvicorn cryptography rich grpclib proto windlass_runtime.docker.driver"
CASES = {
    "plugins": (
        "from windlass.plugin.loading.manager import PluginManager, hookspecs; m = PluginManager(); m.load(); m.drivers(hookspecs.register_runtimes)",
        f"{HEAVY} windlass_admission.registrations windlass.plugin.interfaces.cluster_view windlass.kinds windlass.plugin.interfaces.runtime windlass_hostagent.command",
    ),
    "apiserver": (
        "import windlass.apiserver.worker",
        "docker requests pyroute2 aiohttp numpy kazoo cryptography rich re2 wsproto windlass_kinds.cel",
    ),
    "in-process client": (
        "from windlass.client import Client, InProcessTransport; import windlass_api.releases.handler",
        "aiohttp yarl",
    ),
    "supervisor": ("import windlass_cluster.processes.supervisor", f"{HEAVY} asyncio ssl logging click"),
    "arbiter": ("import windlass.apiserver.server", f"{HEAVY} structlog windlass.apiserver.app"),
    "manager": ("import windlass.manager.main", "docker requests pyroute2 kazoo falcon uvicorn cryptography rich"),
    "hostagent": ("import windlass_hostagent.main", "docker requests pyroute2 numpy kazoo cryptography rich"),
    "status": (
        "import click; from windlass.cli.main import cli; cli.get_command(click.Context(cli), 'status')",
        "docker aiohttp kazoo yaml structlog prometheus_client marshmallow",
    ),
    "help": (
        "import click; from windlass.cli.main import cli; cli.get_help(click.Context(cli))",
        f"{HEAVY} yaml structlog prometheus_client marshmallow windlass.cli.commands.apply",
    ),
    "get": (
        "import windlass.cli.commands.get, windlass.client.kubeconfig",
        f"{HEAVY} structlog prometheus_client marshmallow windlass.plugin.loading.manager",
    ),
    "describe": ("import windlass_cli.commands.describe", f"{HEAVY} asyncio marshmallow"),
    "images push": (
        "import windlass_cluster.commands.images_group, windlass_images.commands",
        f"{HEAVY} windlass_cluster.cluster",
    ),
    "volumes backup": (
        "from windlass_backups.commands.group import volumes; volumes.get_command(None, 'backup')",
        f"{HEAVY} marshmallow windlass_backups.commands.restore_cluster",
    ),
    "backup": ("import windlass_cluster.commands.backup", "aiohttp windlass_cluster.restoring.from_file"),
    "command": ("import windlass.cli.main", HEAVY),
}


@pytest.mark.parametrize("name", CASES)
def test_nothing_heavy_is_imported(name):
    program, heavy = CASES[name]
    program += f"; import sys; print([name for name in {heavy.split()} if name in sys.modules])"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False)
    assert done.stdout == "[]\n", done.stderr
