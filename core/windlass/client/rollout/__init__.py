"""Wait for applied objects to become ready, or for deleted ones to disappear.

`progress` reads an object's status, and `diagnosis` asks the API server what is wrong. `tracking` decides from both
when to give up, `waiting` polls, and `addresses` reports where the application responds.
"""

from windlass.client.rollout.waiting import RolloutError, wait_until_deleted, wait_until_ready

__all__ = ["RolloutError", "wait_until_deleted", "wait_until_ready"]
