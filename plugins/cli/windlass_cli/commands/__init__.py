"""One module for each application command. `windlass_cli.command_table` lists them."""
