"""Rejects new volumes while this machine's Docker may have their data unseen."""

from windlass_compose.markers import services_of
from windlass_compose.names import is_anonymous_claim, object_name
from windlass_compose.translation.docker_facts import NEW_VOLUMES, Docker
from windlass_compose.translation.drafts import Project


def reject_unseen(project: Project, docker: Docker, claims: list[str]) -> None:
    """Check the new claims for which no Docker volume was found."""
    if not docker.may_hide_data:
        return
    unseen = [claim for claim in claims if _would_be_taken_over(project, claim)]
    if unseen:
        project.reject(
            "volumes",
            f"Docker may have the data of {', '.join(unseen)}, but {docker.read_problem}; run this as root with an "
            f"administrator's kubeconfig while Docker runs, or set {NEW_VOLUMES}=true if there is no data to keep",
        )


def _would_be_taken_over(project: Project, claim: str) -> bool:
    if not is_anonymous_claim(claim):
        return "storageClassName" not in project.claims[claim]["spec"]
    # Only a service that comes from Docker Compose inherits an anonymous volume.
    moved = {service for workload in project.facts.deployed.workloads for service in services_of(workload)}
    return claim.rpartition("--")[0] not in {*moved, *map(object_name, project.facts.renewed)}
