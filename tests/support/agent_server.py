"""A host agent's HTTPS server whose containers are processes of this machine."""

import asyncio
import threading

from prometheus_client import CollectorRegistry

from tests.support.local_runtime import LocalRuntime
from tests.support.waiting import TIMEOUT_SECONDS, wait_until
from windlass.clock import SystemClock
from windlass.serving.listener import bind
from windlass_hostagent.node.maintenance import no_volumes
from windlass_hostagent.server.app import build_app
from windlass_hostagent.server.https import make_config, serve
from windlass_hostagent.stats.collector import StatsCollector


class AgentServer(threading.Thread):
    """An agent's server in a loop of its own."""

    def __init__(self, api, labels):
        super().__init__(daemon=True)
        pki = api.data_dir.pki
        self.runtime = LocalRuntime(labels)
        self.held = {}
        root, clock = api.data_dir.root, SystemClock()
        stats = StatsCollector(
            node_name="one", data_dir=root, runtime=self.runtime, clock=clock, pods=self.pods, volumes=no_volumes
        )
        app = build_app(self.runtime, self, clock, CollectorRegistry(), stats, root)
        self.config = make_config(app, (pki / "node-one.crt", pki / "node-one.key", pki / "ca.crt"))
        self.listener = bind("127.0.0.1", 0)
        self.port = self.listener.getsockname()[1]
        self.loop = asyncio.new_event_loop()

    def pods(self):
        return [{"metadata": {"name": "web"}}]

    def status(self, _namespace, _name, _uid=""):
        return {}

    def sandbox_ids(self, _namespace, _name):
        return ["s1"]

    def run(self):
        self.serving = self.loop.create_task(serve(self.config, self.listener))
        try:
            self.loop.run_until_complete(self.serving)
        except asyncio.CancelledError:
            pass
        finally:
            rest = asyncio.all_tasks(self.loop)
            for task in rest:
                task.cancel()
            if rest:
                self.loop.run_until_complete(asyncio.wait(rest))
            self.loop.run_until_complete(asyncio.sleep(0))
            self.loop.close()

    def stop(self):
        self.loop.call_soon_threadsafe(self.serving.cancel)
        self.join(TIMEOUT_SECONDS)
        self.listener.close()

    def until_idle(self):
        wait_until(lambda: not self.runtime.open, details=lambda: self.runtime.open)
