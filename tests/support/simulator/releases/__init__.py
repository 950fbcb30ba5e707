"""Releases of an application with a migration, a web server and a worker, mixed with failures and disturbances.

`application` renders the files, `sequence` derives the steps from a seed, and `running` takes them with the real
commands. After each step, `checks` requires that:

- the objects equal those that the plain API would create from one release's files, apart from what the manual says stays;
- every running pod has that release's code and settings;
- no server or worker has started before its migration, and no rollback has run one;
- no request to the web server's Service has failed.

Several seeds share a cluster, each in its own namespace. So a server that one of them kills is killed for all.
"""
