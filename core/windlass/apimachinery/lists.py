"""The type of a list response. `lists.pyi` declares its keys, because `ReadOnly` needs Python 3.13 at run time."""

ObjectList = dict
