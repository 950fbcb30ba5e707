"""The programs that run in a run's pods. A ConfigMap carries them there.

Each exists twice, with the same behaviour: a built image has Python but may lack a shell, and an existing image usually
has a shell but may lack Python. They do as little as possible, and the client makes every decision about local files.

`launcher` runs the program. `volume` fills the run's volume once, and serves it to a client through `exec`.

The volume outlasts the pod:

    files/PATH       what the program has at /PATH
    before           the listing of `files` before the first attempt; it exists once they are complete
    stdout, stderr   the output of all attempts. Unlike a node's log, it is neither rotated nor split into lines
    input/N          standard input in chunks from 0, of which an empty one is the last. Every attempt reads them all
    seed/N           in the same form, an archive for `files` that neither the image nor the ConfigMap could carry

A directory in memory has the state of one attempt:

    ended            `exited` or `interrupted`, once the files and the output are final
    taken            the number of the chunk that the launcher waits for
    client.PID       a client is connected, so the launcher waits a moment for it, which saves a pod for fetching
    sender.PID       that client has the input
    visited          a client has been connected

The launcher takes `NAME=VALUE` arguments, then `--` and the command:

    volume, state    the two directories
    message          the file for the container's termination message
    streams          `separate`, `merged` or `terminal`
    input            `none`, `terminal`, `data`, or `open` for a pipe that was empty so far
    expect           for how many seconds after the start a first client is expected
    linger           how many seconds it waits for connected clients
    timeout          how many seconds it waits for a chunk while no sender is connected

A request to `volume serve` is one line. In a path, any byte may be written as a backslash and four octal digits. A
response ends with the boundary that the client has chosen, and then `0` for success or `1`.

    status                  `running` or the content of `ended`; `taken`; the sizes of stdout and stderr
    read NAME SKIP COUNT    blocks of 4096 bytes
    list                    the listing of `files`, as `workdir.listings` reads it
    get PATH, link PATH     a file's content; a link's target and a newline
    put NAME SIZE           stores the bytes that follow. The client must await the response, since a shell reads ahead
    exists NAME             succeeds if it does
    send                    creates `sender.PID`
"""
