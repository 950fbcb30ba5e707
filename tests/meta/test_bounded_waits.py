"""The agent and the plugins never wait for another program without a limit."""

import ast
import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SOURCE = [path for part in ("core/windlass/plugin", "hostagent", "plugins") for path in (ROOT / part).rglob("*.py")]
WAITS = {
    r"subprocess\.(run|call|check_call|check_output)": None,
    r"subprocess\.(getoutput|getstatusoutput)|os\.(system|popen)": None,
    r".*\.communicate": 1,
    r"(.*\.)?urlopen": 2,
    r"(.*\.)?HTTPS?Connection": 2,
    r"socket\.create_connection": 1,
    r"asyncio\.open_(unix_)?connection": None,
    r"(aiohttp\.)?ClientSession|aiohttp\.request": None,
    r"(requests|httpx)\.(head|post|put|patch|delete|request)": None,  # `requests.get` usually reads a pod's resources
    r"(docker\.)?(APIClient|DockerClient)|docker\.from_env": 2,
    r"docker\.auth\.load_config": None,  # it runs credential helpers
}
"""The calls that wait, and the position at which each takes a timeout besides the keyword."""
DEADLINES = re.compile(r"asyncio\.(timeout|timeout_at|wait_for)|within")
CANDIDATE = re.compile(
    r"subprocess|os\.(system|popen)|communicate|urlopen|(HTTPS?C|create_c|open_\w*c)onnection|import.*(aiohttp|requests|httpx|docker)"
    r"|from (aiohttp|docker) "
)
"""Only files that match need to be parsed."""
BOUNDED_ELSEWHERE = {
    "windlass_storage/remote/filesystem/remote_control.py _request": "a transfer may take hours; rclone ends idle ones",
    "windlass_storage/remote/worker/posix.py _copy": "a copy may take hours; `Calls` abandons it if the server hangs",
    "windlass_hostagent/dns_server/upstream.py _over_tcp": "its caller has a deadline",
    "windlass_hostagent/pods/probes/dial.py _open": "each probe and hook has a deadline",
    "windlass_images/building/backends/frontend.py build": "a build step shows its output, and ends with the command",
    "windlass_storage/commands.py run": "the agent's `call_driver` has a deadline",
    "windlass_cluster/commands/service.py _start": "`windlass up` has deadlines, and prints its progress",
    "windlass_cluster/growth/watchdog.py up_on_failure": "`windlass up` has deadlines",
    "windlass_postgres/pod/archive.py run": "a backup may take hours, and one that hangs is reported as late",
    "windlass_postgres/pod/instance.py check_version": "the pod's liveness probe ends it",
    "windlass_postgres/pod/instance.py set_up": "the pod's liveness probe ends it",
    "windlass_postgres/pod/load_dump.py load": "an import may take hours, and its user waits for it",
}


def dotted(node):
    if isinstance(node, ast.Attribute):
        return f"{dotted(node.value)}.{node.attr}"
    return getattr(node, "id", "")


def is_deadline(node):
    return isinstance(node, ast.Call) and bool(DEADLINES.fullmatch(dotted(node.func)))


def lacks_timeout(call):
    if any(keyword.arg == "sock" for keyword in call.keywords):  # it is connected already
        return False
    name = dotted(call.func)
    timeouts = [keyword.value for keyword in call.keywords if keyword.arg == "timeout"]
    for pattern, position in WAITS.items():
        if re.fullmatch(pattern, name):
            if position is not None:
                timeouts += call.args[position : position + 1]
            return all(ast.unparse(timeout) == "None" for timeout in timeouts)
    return False


def unbounded(node, function="", *, has_deadline=False):
    """Yield the function of each unbounded call. A deadline can only end a call that is awaited."""
    if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
        function = node.name
        has_deadline = False
    if isinstance(node, ast.AsyncWith) and any(is_deadline(item.context_expr) for item in node.items):
        has_deadline = True
    is_cancelled = is_deadline(node) or (has_deadline and isinstance(node, ast.Await))
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.Call) and not is_cancelled and lacks_timeout(child):
            yield function
        yield from unbounded(child, function, has_deadline=has_deadline)


@pytest.mark.parametrize(
    ("body", "is_found"),
    [
        ("subprocess.run(command)", True),
        ("subprocess.run(command, timeout=None)", True),
        ("subprocess.run(command, timeout=5)", False),
        ("socket.create_connection(address)", True),
        ("socket.create_connection(address, 5)", False),
        ("urllib.request.urlopen(url)", True),
        ("requests.post(url)", True),
        ("aiohttp.ClientSession()", True),
        ("await child.communicate()", True),
        ("await asyncio.wait_for(child.communicate(), 5)", False),
        ("async with asyncio.timeout(5): await child.communicate()", False),
        ("async with asyncio.timeout(5): subprocess.run(command)", True),
    ],
)
def test_an_unbounded_call_is_seen(body, is_found):
    assert list(unbounded(ast.parse(f"async def work():\n  {body}"))) == ["work"] * is_found


def test_every_subprocess_and_connection_has_a_timeout():
    """Pass a timeout, await the call under a deadline, or name what limits it in `BOUNDED_ELSEWHERE`."""
    found = set()
    for path in SOURCE:
        if CANDIDATE.search(source := path.read_text()):
            module = re.search(r"windlass\w*/.*", str(path.relative_to(ROOT)))[0]
            found.update(f"{module} {function}" for function in unbounded(ast.parse(source)))
    assert sorted(found - BOUNDED_ELSEWHERE.keys()) == []
