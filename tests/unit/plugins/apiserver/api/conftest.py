"""The API's features are tested on the same server as its core."""

from tests.unit.core.api.conftest import api, config, hooks, log_backend, make, store, stream_backend, webhook

__all__ = ["api", "config", "hooks", "log_backend", "make", "store", "stream_backend", "webhook"]
