"""What a service mounts: volumes, bind mounts, secrets and configs."""
