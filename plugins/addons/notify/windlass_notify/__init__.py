"""Sends a message when something breaks, and another when it is over.

The leading manager polls the diagnosis (`monitor.py`), groups its problems into incidents (`incidents.py`), and watches
Jobs (`jobs.py`). A target's status lists what it has been told, and what is still to be sent. One write changes both,
so a new leader neither repeats nor loses a message. Each target has a task that sends them (`target_worker.py`).
"""
