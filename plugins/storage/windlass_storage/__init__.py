"""The volume drivers, one per module, and the adapter for CSI drivers (`csi`)."""
