"""One module for each application command. `windlass_apps.command_table` lists them."""
