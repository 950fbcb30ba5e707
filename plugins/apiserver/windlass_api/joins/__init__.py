"""The resource `nodejoins`, with which a machine joins the cluster."""
