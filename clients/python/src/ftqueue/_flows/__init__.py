"""Steps, progress, children and joins. docs/reference/task-convention.md has the algorithm."""
