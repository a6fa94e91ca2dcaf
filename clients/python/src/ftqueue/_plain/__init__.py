"""The plain client. Each call is written once, as steps that a thread or an event loop carries out."""
