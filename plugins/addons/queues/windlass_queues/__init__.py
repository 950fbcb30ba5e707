"""Queues: Jobs and pods wait for their turn. A gang starts with all of its pods at once, and other pods one by one.

A waiting Job has no pods. The plan uses a model of them, which is the result of a dry run (`models`). The scheduler
plugin (`gate`) follows the cluster (`tracker`), and reads each Job or pod that has changed as gangs (`reader`). The
package `planning` tries those in order on the scheduler's own view of the nodes. The `dispatcher` then lets the Job
controller create the pods that may start, and holds their capacity until it has bound them. The `writer` deletes the
pods of preempted gangs, and reports what the others wait for.

A new leader needs only the API: a Job's condition `Admitted` has its start, and a Queue's status has its recent use.
"""
