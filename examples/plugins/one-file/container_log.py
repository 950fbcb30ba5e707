"""Logs every container of a node that starts, exits or is removed."""

import logging

import windlass


class ContainerLog:
    """A container listener."""

    def on_container_event(self, event):
        meta = event.pod["metadata"]
        container = event.container
        code = f" with code {container.exit_code}" if event.type == "exited" else ""
        name = f"{meta['namespace']}/{meta['name']}"
        logging.getLogger("containers").info("%s: %s %s%s", name, container.name, event.type, code)


@windlass.hookimpl
def register_container_listeners():
    return [windlass.DriverRegistration("container-log", lambda _context: ContainerLog())]
