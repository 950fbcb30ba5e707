"""The consistent copy of a directory that an application is writing to.

Passes run beside the application until they get no shorter, and a last one runs while it is paused. A pass copies the
content of regular files into a flat store, by inode, and keeps names and metadata in memory. A rename or a hard link
therefore costs nothing in the pause, and the tree is built only after the application has resumed.

rsync would not do: it misses writes through a shared mapping and within one timestamp tick unless it reads every file.
"""
