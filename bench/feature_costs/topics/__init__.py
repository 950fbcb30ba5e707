"""Each module here has a generator `rows()`, which sets up what it needs and yields a `Row` for each feature."""

import pkgutil
from importlib import import_module


def names():
    return [module.name for module in pkgutil.iter_modules(__path__)]


def rows_of(name):
    return import_module(f"{__name__}.{name}").rows()
