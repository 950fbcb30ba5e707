"""Pod volumes, PersistentVolumes and PersistentVolumeClaims."""
