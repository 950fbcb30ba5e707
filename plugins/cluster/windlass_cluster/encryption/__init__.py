"""The commands' part of the encrypted network: turning it on and off, and showing its tunnels."""
