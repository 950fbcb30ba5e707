"""What makes an object become what its file says, where a plain server-side apply would leave or reject something.

A server-side apply removes only the fields that its own manager alone has set. That misses the keys of `stringData`
(`string_data`), fields that kubectl has set too (`handover`), and defaults that exclude a new field (`unions`).

`rules` changes the owners accordingly. It runs inside the apply, on the version of the object that is replaced, so
there is one write, and a dry run predicts it. Nothing here does I/O or modifies its arguments.
"""
