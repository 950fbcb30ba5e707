"""The machine's network, and the hosts that `up --nodes` simulates on it."""
