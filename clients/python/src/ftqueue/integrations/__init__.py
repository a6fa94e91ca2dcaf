"""Hooks for other libraries. Each module needs the extra of its name, as in `pip install ftqueue[sentry]`."""
