"""snapshot.storage.k8s.io."""
