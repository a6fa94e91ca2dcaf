"""The transactional outbox, without what depends on Django or SQLAlchemy. docs/reference/outbox.md has its promise."""
