"""The deprecated resource `componentstatuses`."""
