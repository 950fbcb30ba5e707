"""Commands load `wsproto.frame_protocol` without its package, and use `FrameProtocol`, which is undocumented."""

import subprocess
import sys

PROGRAM = """\
import sys
from windlass.client.access.frames import frames
client, server = (frames.FrameProtocol(client=is_client, extensions=[]) for is_client in (True, False))
server.receive_bytes(client.send_data(b"data") + client.close(1000))
assert [frame.payload for frame in server.received_frames()] == [b"data", (1000, "")]
assert sys.modules.keys().isdisjoint({"wsproto", "h11"})
"""


def test_the_frames_work_without_the_package():
    subprocess.run([sys.executable, "-c", PROGRAM], check=True)
