"""`windlass.apiserver.worker` replaces the private method `_serve`, and calls `_install_sigquit_handler`."""

import asyncio
import signal
from unittest.mock import AsyncMock, Mock

from uvicorn_worker import UvicornWorker


def test_run_awaits_serve():
    worker = Mock(_serve=AsyncMock())
    worker.config.get_loop_factory.return_value = asyncio.new_event_loop
    UvicornWorker.run(worker)
    worker._serve.assert_awaited_once_with()


async def test_the_sigquit_handler_is_installed_in_the_running_loop():
    UvicornWorker._install_sigquit_handler(Mock())
    assert asyncio.get_running_loop().remove_signal_handler(signal.SIGQUIT)
