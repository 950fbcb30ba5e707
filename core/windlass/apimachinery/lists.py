"""The type of a list response. `lists.pyi` declares its keys. At run time it is `dict`, like the types of objects."""

ObjectList = dict
