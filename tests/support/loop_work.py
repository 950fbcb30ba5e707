"""Shows where work is done, so that no test has to time an event loop."""

import asyncio


class Parsing(list):
    """Notes each object that is read, which is when the server's cache parses it."""

    def __init__(self, objects, parsed):
        super().__init__(objects)
        self._parsed = parsed

    def __iter__(self):
        for obj in super().__iter__():
            self._parsed.append(obj)
            yield obj


def places_of_calls(monkeypatch, owner, name):
    """Return a list that gets `loop` or `thread` for each call of a function."""
    function = getattr(owner, name)
    places = []

    def noting(*arguments, **options):
        places.append("loop" if asyncio._get_running_loop() else "thread")
        return function(*arguments, **options)

    monkeypatch.setattr(owner, name, noting)
    return places
