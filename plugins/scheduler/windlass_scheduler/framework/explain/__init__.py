"""`windlass explain`: shows the reasons for scheduling decisions."""
