"""The transactional outbox, without what depends on Django or SQLAlchemy. docs/outbox.md has its promise."""
