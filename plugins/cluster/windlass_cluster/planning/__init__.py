"""Choose and check what to start. Nothing here changes the machine."""
