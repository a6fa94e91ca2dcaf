"""Steps, progress, children and joins. docs/task-convention.md has the algorithm."""
