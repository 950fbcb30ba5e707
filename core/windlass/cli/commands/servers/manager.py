"""`windlass manager`."""

from functools import partial
from pathlib import Path

import click

from windlass.cli.local.datadir import default_data_dir
from windlass.cli.options import FILE, config_option, log_level_option
from windlass.gc_tuning import importing_for_life, use_one_heap


@click.command()
@click.option("--kubeconfig", type=FILE, required=True, help="Kubeconfig file for the API server.")
@click.option(
    "--address", default="127.0.0.1", show_default=True, help="Address on which to serve /livez, /readyz and /metrics."
)
@click.option(
    "--port", default=10257, show_default=True, help="Port for /livez, /readyz and /metrics; 0 picks a free port."
)
@click.option("--port-fallback", is_flag=True, help="If --port is in use, pick a free port instead of failing.")
@click.option(
    "--secure-address",
    default="",
    help=(
        "Another address on which to serve --port, over HTTPS. There, /metrics requires a token that may get /metrics."
    ),
)
@click.option("--tls-cert", type=FILE, help="Certificate for --secure-address.")
@click.option("--tls-key", type=FILE, help="Private key for --tls-cert.")
@click.option("--controllers", default="", help="Comma-separated controllers to run.  [default: all]")
@click.option("--no-scheduler", is_flag=True, help="Do not run the scheduler in this process.")
@click.option(
    "--lease-seconds",
    default=15.0,
    show_default=True,
    type=click.FloatRange(min=1.5),
    help="Duration of the leader's Lease. A leader that cannot renew it stops after two thirds of this time. "
    "A lone manager records a longer one, which a second manager undoes.",
)
@click.option(
    "--identity-file",
    type=FILE,
    default=None,
    help="File that stores this manager's identity, so that after a crash it can take over its Lease without waiting "
    "for it to expire.",
)
@click.option(
    "--cluster-cidr",
    multiple=True,
    help="The cluster's pod CIDR range, one per IP family.  [default: `cluster_cidrs` in --config]",
)
@partial(config_option, sets_options=True)
@log_level_option
def manager(  # noqa: PLR0913 - one per option
    kubeconfig: Path,
    address: str,
    port: int,
    controllers: str,
    *,
    port_fallback: bool,
    secure_address: str,
    tls_cert: Path | None,
    tls_key: Path | None,
    no_scheduler: bool,
    lease_seconds: float,
    identity_file: Path | None,
    cluster_cidr: tuple[str, ...],
    config_path: Path | None,
    log_level: str,
) -> None:
    """Run the controllers and the scheduler. Several managers elect one leader."""
    use_one_heap()
    with importing_for_life():
        from windlass.client.election import ElectionTiming  # noqa: PLC0415
        from windlass.logs import configure_logging  # noqa: PLC0415
        from windlass.manager.main import ManagerOptions, run_manager  # noqa: PLC0415 - other commands start faster

    configure_logging(log_level)
    chosen = tuple(name.strip() for name in controllers.split(",") if name.strip()) or None
    run_manager(
        ManagerOptions(
            kubeconfig=kubeconfig,
            config=config_path,
            address=address,
            port=port,
            port_fallback=port_fallback,
            secure_address=secure_address,
            tls_cert=tls_cert,
            tls_key=tls_key,
            controllers=chosen,
            run_scheduler=not no_scheduler,
            timing=ElectionTiming.of_lease(lease_seconds),
            identity_file=identity_file,
            cluster_cidrs=cluster_cidr,
        ),
        default_data_dir(),
    )
