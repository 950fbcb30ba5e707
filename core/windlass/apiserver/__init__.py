"""The API server process. It only connects parts: `windlass.api` speaks HTTP, and `windlass.registry` decides.

1. `server.py` is gunicorn's *arbiter*, which only supervises. It and `options.py` must not import the application: each
   worker does that after the fork (`worker.py`), and has its own plugins and its own watch cache. In a process that
   it shares with other servers, `in_thread.py` takes the place of both. `running.py` is what the two ways share.
2. `composition.py` builds the scheme, the store, the cache and the access checks from the plugins' registrations. It
   rejects a start without a safeguard, such as admission, because the server would then accept too much.
3. `app.py` assembles the Falcon application from those parts. It opens nothing, so tests can call it with parts of
   their own. `extensions.py` and `api_resources.py` add what plugins serve.
4. `lifespan.py` opens the store and runs the cache. Plugins' controllers start once the cache is loaded.

A server whose store is unavailable keeps running and retries, so that it can report why it is not ready. It never
serves a store that is lost or is another cluster's (`storage.py`): nodes would remove every container whose pod is
missing.

`context.py` is what a plugin's part of the server receives. `controllers/` run in every API server, unlike those of
`windlass.manager`, which have one leader.
"""
