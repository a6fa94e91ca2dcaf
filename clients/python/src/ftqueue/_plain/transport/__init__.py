"""How one try reaches one replica: by Connect over HTTP/1.1, or else by gRPC. Start at `link`."""
