"""The Protocols of the drivers that hooks register, one module per kind of driver."""
