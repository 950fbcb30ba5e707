from datetime import UTC, datetime
from email.utils import parsedate_to_datetime


def parse_retry_after(header: str, now: datetime) -> float:
    """Return the seconds to wait for a Retry-After header, which has seconds or a date; zero if it has neither."""
    if header.isdecimal():
        return float(header)
    try:
        moment = parsedate_to_datetime(header)
    except ValueError, OverflowError:
        return 0.0
    delay = moment.replace(tzinfo=moment.tzinfo or UTC) - now  # HTTP's dates without a zone are in UTC
    return max(delay.total_seconds(), 0.0)
