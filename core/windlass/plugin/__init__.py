"""The contract between Windlass and its plugins, and the code that loads them. Core imports no plugin.

A *plugin* is a module with hook implementations. Most hooks return *registrations*: a name and a `build` function.
`build` receives a *context*, with the plugin's settings and the services of the process, and returns a *driver*, which
implements a Protocol. The process then calls the driver directly. So pluggy is never in a hot path, and a registration
can be listed, disabled or replaced without being built.

- To write a plugin, read `hookspecs.py`, then `registration.py` and `contexts.py`, and then the driver's Protocol in
  `interfaces/`. `apiserver.py`, `formats.py`, `traces.py` and `node_workers.py` have the types of particular hooks, and
  `hostfs/` has functions for drivers that change the host's files.
- To change how plugins load, start at `loading/loader.py`. `isolation/` guards the calls into them, and `reports/`
  reads what each process has published about them.

Three rules hold throughout:

1. Built-in plugins register through the same hooks as third parties. Their drivers are called directly. A third party's
   are checked against their Protocol and guarded, so that a failure is reported under its name.
2. Each daemon imports every plugin's entry module, whether or not it needs the plugin. That module therefore imports
   its drivers only when a hook or a `build` is called.
3. A plugin that follows the preceding release's manual keeps working. That is broken only where users gain, and the
   changelog then gives the upgrade step. Everything else may change, and no code is kept only for old plugins.
"""
