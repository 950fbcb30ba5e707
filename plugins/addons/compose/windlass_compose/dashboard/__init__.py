"""The dashboard's page for projects. It shows what `windlass compose ps` does, which `route` serves to the browser."""
