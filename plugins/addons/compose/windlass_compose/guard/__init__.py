"""Guards a project's data against Docker's other users: `docker volume prune`, and a second writer.

Docker keeps a volume or an image only while a container refers to it. Under Compose that is the stopped container. A
stopped service has no pod, and `windlass down` removes every pod's containers, so each service also has a *hold*: a
container that is never started. It exists for as long as the service does, so stopping needs no handover.

A node may not read workloads. The controller therefore writes the wanted holds into annotations of the Node, and the
node's worker confirms them in others, for which the commands wait.
"""
