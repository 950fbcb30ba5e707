"""What OpenShift's patches add to a kube-apiserver. It is not Kubernetes' behaviour, so the comparisons leave it out."""

SERVICE_CA = "openshift-service-ca.crt"
ROLES = ("system:controller:service-ca-cert-publisher", "system:openshift:public-info-viewer")
PERMISSIONS = {("discovery.k8s.io", "endpointslices/restricted", "", "create")}


def remove_service_ca(obj):
    """Remove the additional source from a pod's token volume."""
    if obj.get("kind") != "Pod":
        return
    for volume in (obj.get("spec") or {}).get("volumes") or ():
        sources = (volume.get("projected") or {}).get("sources") or []
        sources[:] = [one for one in sources if (one.get("configMap") or {}).get("name") != SERVICE_CA]
