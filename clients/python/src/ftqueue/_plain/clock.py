"""The clock by which due times count."""

from datetime import UTC, datetime, timedelta

# How far a test has moved the clock of its fake cluster.
advanced = timedelta()


def now() -> datetime:
    return datetime.now(UTC) + advanced
