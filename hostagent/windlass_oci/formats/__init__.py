"""The formats that images are made of: compressed streams, tars and JSON documents.

Their content is not trusted. They are read as containerd reads them, and each reader limits the memory that it uses.
"""
