"""The controllers that give translated workloads the order and the continuity that Compose's users expect.

1. The translation puts a gate on a workload, whose value changes with the service or one of its dependencies. The
   controllers of Deployments and Jobs start nothing while it is closed, so the old pods keep running.
2. `gates` opens it when the dependencies are met (`dependencies`), and the new images are on the nodes of pods that
   must stop first (`pulls`). Until then it records the reason, which the diagnosis shows. As in Compose, a pod that is
   only restarted or replaced does not wait again.
3. `readiness` makes a new pod without a health check ready when it listens on the ports of its predecessor.
4. `holds` makes new connections wait while a service that restarts or stops first has no pod that listens.
5. `replacements` finds the workloads and pods that a new version must not run beside, and `restarts` distinguishes a
   server that crashes from a task that fails. `gates` carries out both.
6. `undo` prepares a workload that was rolled back for the next apply.
7. `stop_order` makes a node that shuts down stop a service before its dependencies.

They use the manager's shared informers, and act only on objects with Compose's labels.
"""
