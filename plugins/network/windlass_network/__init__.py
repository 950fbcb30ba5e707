"""The pod network (`bridge`, `cni`), Services (`nftables`, `userspace`), policies, load balancers and Ingress."""
