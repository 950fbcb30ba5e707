"""A server's backup compresses and encrypts outside its event loop."""

import io
import os
import threading

from windlass.store.backup.transfer import verify, write_backup
from windlass.store.memory import MemoryStore
from windlass.testing.clock import FakeClock


class BusyStore(MemoryStore):
    """It gets a large object just after it was listed."""

    async def list(self, *arguments, **options):
        page = await super().list(*arguments, **options)
        await self.create("core/secrets/ns/late", os.urandom(1 << 20))
        return page


class Output(io.BytesIO):
    bytes_on_loop = 0

    def write(self, data):
        if threading.current_thread() is threading.main_thread():
            self.bytes_on_loop += len(data)
        return super().write(data)


async def test_a_change_during_a_backup_is_written_in_a_thread():
    output = Output()
    await write_backup(BusyStore(), output, FakeClock(), {})
    assert output.bytes_on_loop < 100  # the header
    assert verify(output).changes == 1
