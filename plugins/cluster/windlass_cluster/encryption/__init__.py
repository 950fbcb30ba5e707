"""The commands' part of the encrypted network: whether it is needed, switching it, and showing its tunnels."""
