"""The command line of a bundle."""

import argparse
import signal
import sys
from pathlib import Path
from textwrap import indent

from windlass_machines.embedded import installing, loading
from windlass_machines.embedded.contents import PACKAGES, Bundle, Manifest
from windlass_machines.embedded.programs import BundleError, progress, report

INTERRUPTED = 130


def main() -> None:
    """Run the bundle that Python was started with. An expected error exits with 1."""
    arguments = _parser().parse_args()
    if sys.platform == "linux":
        signal.signal(signal.SIGHUP, signal.SIG_IGN)  # the work goes on if an SSH connection is lost
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the temporary files are deleted
    try:
        arguments.run(Bundle.read(Path(sys.argv[0])), arguments)
    except BundleError as error:
        progress(f"windlass: {error}")
        sys.exit(1)
    except OSError as error:
        advice = "run this command as root" if isinstance(error, PermissionError) else "fix that, and run it again"
        progress(f"windlass: {error}; {advice}")
        sys.exit(1)
    except KeyboardInterrupt:
        progress("Interrupted. Run this command again to finish")
        sys.exit(INTERRUPTED)


def describe(manifest: Manifest) -> str:
    """Return a line for the release, and one for each target, plugin and image."""
    lines = [f"release:  Windlass {manifest.release}"]
    lines += [f"platform: {target}, with glibc {manifest.glibc} or later" for target in manifest.targets]
    lines += [f"plugin:   {plugin.name} {plugin.version}" for plugin in manifest.plugins]
    lines += [f"image:    {image}" for image in manifest.images]
    return "\n".join(lines)


def _show(bundle: Bundle, _arguments: argparse.Namespace) -> None:
    bundle.verify()
    report(describe(bundle.manifest))
    report(f"system packages:\n{indent(bundle.read_text(PACKAGES), '  ')}".rstrip())


def _install(bundle: Bundle, arguments: argparse.Namespace) -> None:
    installing.install(bundle, arguments.prefix.absolute(), arguments.bin_dir, replaces=arguments.replace)


def _load(bundle: Bundle, arguments: argparse.Namespace) -> None:
    options = {flag: value for flag, value in vars(arguments).items() if flag in loading.OPTIONS_OF["release"]}
    loading.load(bundle, arguments.only or loading.PARTS, options)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog=f"python3 {Path(sys.argv[0]).name}", description="Install or upgrade Windlass without internet."
    )
    commands = parser.add_subparsers(required=True, metavar="{show,install,load}")

    show = commands.add_parser("show", help="check the file, and list its contents and the system packages")
    show.set_defaults(run=_show)

    install = commands.add_parser("install", help="install Windlass on this machine")
    install.set_defaults(run=_install)
    install.add_argument("--prefix", type=Path, default=installing.PREFIX, help="the environment (%(default)s)")
    install.add_argument("--bin-dir", type=Path, default=installing.BIN_DIR, help="for the command (%(default)s)")
    install.add_argument("--replace", action="store_true", help="install over another release")

    load = commands.add_parser(
        "load",
        help="upgrade a running cluster, install the plugins on it, and import the images",
        argument_default=argparse.SUPPRESS,
    )
    load.set_defaults(run=_load)
    load.add_argument("--only", action="append", choices=loading.PARTS, default=[], help="one part; repeatable")
    forwarded = "as for `windlass upgrade`"
    for flag in loading.OPTIONS_OF["release"]:
        if flag == "--no-backup":
            load.add_argument(flag, dest=flag, action="store_const", const=None, help=forwarded)
        else:
            load.add_argument(flag, dest=flag, metavar="VALUE", help=forwarded)
    return parser
