"""Tasks and their workers, on top of the plain client."""
