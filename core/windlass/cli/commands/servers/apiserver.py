"""`windlass apiserver`."""

from functools import partial
from pathlib import Path

import click

from windlass.api.config import ApiConfig
from windlass.certificates import LIFETIME_SECONDS
from windlass.cli.local.datadir import DataDir
from windlass.cli.options import FILE, config_option, data_dir_option, log_level_option
from windlass.parts import PARTS


@click.command()
@click.option(
    "--bind",
    multiple=True,
    default=("127.0.0.1:6443",),
    show_default=True,
    metavar="HOST:PORT",
    help="Address to listen on. Repeat to listen on several.",
)
@click.option(
    "--store",
    default="sqlite",
    show_default=True,
    help="Storage backend: sqlite, memory, or zookeeper://host:port,.../chroot",
)
@click.option("--workers", default=1, show_default=True, type=click.IntRange(1, 64), help="Number of worker processes.")
@click.option("--token-file", type=FILE, help='CSV file of static bearer tokens: token,user,uid,"group,..."')
@click.option(
    "--service-cidr",
    multiple=True,
    default=("10.96.0.0/12",),
    show_default=True,
    help="CIDR range for Service cluster IPs. Repeat for dual stack.",
)
@click.option(
    "--advertise-address",
    default="",
    help="IP address at which pods reach this server.  [default: the first --bind address that is not loopback]",
)
@click.option(
    "--certificate-seconds",
    default=LIFETIME_SECONDS,
    show_default="one year",
    type=click.IntRange(60, LIFETIME_SECONDS),
    help=(
        "Lifetime of the certificates of the cluster's processes and its administrator. "
        "They are renewed after two thirds of it."
    ),
)
@click.option(
    "--hold-sockets/--no-hold-sockets",
    default=False,
    help="Keep the listening sockets open for 40 seconds after the server exits, so that clients wait for the next one "
    "instead of being refused. `up` sets this.",
)
@data_dir_option
@partial(config_option, sets_options=True)
@log_level_option
def apiserver(  # noqa: PLR0913, PLR0917 - one per option
    bind: tuple[str, ...],
    store: str,
    workers: int,
    token_file: Path | None,
    service_cidr: tuple[str, ...],
    advertise_address: str,
    certificate_seconds: int,
    data_dir: DataDir,
    config_path: Path | None,
    log_level: str,
    *,
    hold_sockets: bool,
) -> None:
    """Serve the API over TLS, with the certificates in DATA_DIR/pki."""
    from windlass.apiserver.options import ServerOptions  # noqa: PLC0415 - keeps other commands fast to start

    options = ServerOptions(
        data_dir.root,
        store,
        bind,
        workers,
        config_path,
        token_file,
        log_level,
        service_cidrs=service_cidr,
        advertise_address=advertise_address,
        limits=ApiConfig(certificate_seconds=certificate_seconds),
        keeper=data_dir.api_keeper if hold_sockets else None,
    )
    if PARTS:
        from windlass.apiserver.in_thread import serve_in_thread  # noqa: PLC0415 - the arbiter must stay light

        serve_in_thread(options)
    else:
        from windlass.apiserver.server import serve  # noqa: PLC0415 - a shared process needs no gunicorn

        serve(options)
