"""The transactional outbox, without what depends on Django or SQLAlchemy. docs/guide/outbox.md has its promise."""
