"""How one try reaches one replica: by Connect over HTTP/1.1. Start at `link`."""
