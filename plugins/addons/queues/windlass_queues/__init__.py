"""Queues: Jobs wait for their turn, and then start with all of their pods at once.

The Job controller creates a waiting Job's pods as usual, so the pods that are judged are the ones that will run, after
admission. The scheduler plugin holds them back (`dispatcher`). After each change, it reads the Jobs as gangs (`gangs`),
and a pure planner tries them in order (`order`, `plan`) on the scheduler's own view of the nodes. The dispatcher then
binds whole gangs, deletes the pods of preempted ones, and reports what the others wait for (`status`).

Nothing is only in memory. A Job's condition `Admitted` has its start, and a Queue's status has its recent use.
"""
