"""The providers that come with the extension."""
