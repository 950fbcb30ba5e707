"""Gives pods names and networks in the node's Docker, as far as an administrator has granted them."""
