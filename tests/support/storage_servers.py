"""Real WebDAV and S3 servers on loopback. Each context manager yields an address and the content of its Secret."""

import re
import subprocess
import tempfile
from base64 import b64encode
from contextlib import contextmanager
from hashlib import sha1
from pathlib import Path

from tests.support.remote_storage import PASSWORD, RcloneServer
from tests.support.repository import ROOT
from tests.support.simulator.files.servers import PROGRAMS, SeaweedFs, seaweedfs
from tests.support.sites import shell
from tests.support.waiting import is_listening, wait_until
from windlass.testing.ports import free_port

PACKAGES = ROOT / "build/storage-servers"
"""`.ci/setup sequences` unpacks Apache and nginx's dav-ext module here."""
APACHE_MODULES = (
    "mpm_event",
    "authz_core",
    "authz_user",
    "authn_core",
    "authn_file",
    "auth_basic",
    "alias",
    "dav",
    "dav_fs",
    "dir",
    "mime",
    "negotiation",
    "filter",
    "deflate",
)
APACHE_AS_ON_DEBIAN = r"""
<Directory />
    AllowOverride None
</Directory>
DirectoryIndex index.html index.cgi index.pl index.php index.xhtml index.htm
TypesConfig /dev/null
AddType text/html .html .shtml
AddType application/x-gzip .gz .tgz
AddHandler type-map var
AddOutputFilterByType DEFLATE text/html text/plain
<FilesMatch "^\.ht">
    Require all denied
</FilesMatch>
"""
APACHE_FIXES = r"""
DirectoryIndex disabled
RemoveHandler var
<FilesMatch "^\.ht">
    Require valid-user
</FilesMatch>
"""


@contextmanager
def _serving(port, *command, **options):
    with subprocess.Popen(list(map(str, command)), **options) as server:
        try:
            wait_until(lambda: is_listening(port), 60)
            yield
        finally:
            server.terminate()


@contextmanager
def _public_directory():
    """The servers' workers run as `nobody`, who cannot reach pytest's directories."""
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        directory.chmod(0o777)
        (directory / "files").mkdir()
        (directory / "files").chmod(0o777)
        yield directory


@contextmanager
def apache(_root, settings=""):
    """`settings` are added to the share's `<Directory>`."""
    port = free_port()
    modules = PACKAGES / "usr/lib/apache2/modules"
    with _public_directory() as directory:
        lines = [f"LoadModule {name}_module {modules}/mod_{name}.so" for name in APACHE_MODULES]
        lines += ["ServerName localhost", f"Listen 127.0.0.1:{port}", "User nobody", "Group nogroup"]
        lines += ["PidFile pid", "ErrorLog /dev/stderr", "DavLockDB locks", "DocumentRoot files", APACHE_AS_ON_DEBIAN]
        lines += [f"<Directory {directory}/files>", "Dav On", "AuthType Basic", "AuthName files", "AuthUserFile users"]
        lines += ["Require valid-user", settings, "</Directory>"]
        (directory / "users").write_text(f"app:{{SHA}}{b64encode(sha1(PASSWORD.encode()).digest()).decode()}\n")
        (directory / "conf").write_text("\n".join(lines) + "\n")
        libraries = {"LD_LIBRARY_PATH": ":".join(map(str, PACKAGES.glob("usr/lib/*-linux-gnu")))}
        command = (PACKAGES / "usr/sbin/apache2", "-d", directory, "-f", "conf", "-DFOREGROUND")
        with _serving(port, *command, env=libraries, start_new_session=True):  # it signals its process group
            yield f"webdav://app@127.0.0.1:{port}/", {"pass": PASSWORD}


@contextmanager
def nginx(_root, *, has_extension):
    port = free_port()
    module = f"load_module {PACKAGES}/usr/lib/nginx/modules/ngx_http_dav_ext_module.so;" if has_extension else ""
    listings = "dav_ext_methods PROPFIND OPTIONS;" if has_extension else ""
    temporary = " ".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "scgi", "uwsgi"))
    with _public_directory() as directory:
        (directory / "conf").write_text(
            f"{module} daemon off; pid pid; user nobody nogroup; events {{}} http {{ access_log off; {temporary} "
            f"server {{ listen 127.0.0.1:{port}; root files; dav_methods PUT DELETE MKCOL COPY MOVE; {listings} }} }}"
        )
        with _serving(port, "/usr/sbin/nginx", "-p", directory, "-c", "conf"):
            yield f"webdav://127.0.0.1:{port}/", {}


@contextmanager
def rclone(root):
    with RcloneServer(root / "served") as server:
        yield server.url, {"pass": PASSWORD}


def _s3_secret(endpoint, key_id, password):
    return {"endpoint": endpoint, "provider": "Other", "access_key_id": key_id, "secret_access_key": password}


@contextmanager
def seaweed(root):
    with seaweedfs(root, "127.0.0.1") as server:
        yield f"s3://{server.bucket}", _s3_secret(server.endpoint, SeaweedFs.key_id, SeaweedFs.password)


@contextmanager
def garage(root):
    port = free_port()
    config = root / "garage.toml"
    config.write_text(
        f'metadata_dir = "{root}/meta"\ndata_dir = "{root}/blocks"\ndb_engine = "sqlite"\nreplication_factor = 1\n'
        f'rpc_bind_addr = "127.0.0.1:{free_port()}"\nrpc_secret = "{"0" * 64}"\n'
        f'[s3_api]\ns3_region = "garage"\napi_bind_addr = "127.0.0.1:{port}"\n'
    )
    program = (PROGRAMS / "garage", "-c", config)
    key_id = "GK" + "1" * 24
    password = "2" * 64
    with _serving(port, *program, "server", env={"RUST_LOG": "warn"}):
        node = re.search(r"[0-9a-f]{64}", subprocess.check_output([*program, "node", "id", "-q"], text=True))[0]
        shell(*program, "layout", "assign", "-z", "here", "-c", "1G", node)
        shell(*program, "layout", "apply", "--version", "1")
        shell(*program, "key", "import", "--yes", key_id, password)
        shell(*program, "bucket", "create", "volumes")
        shell(*program, "bucket", "allow", "--read", "--write", "--key", key_id, "volumes")
        yield "s3://volumes", {**_s3_secret(f"http://127.0.0.1:{port}", key_id, password), "region": "garage"}
