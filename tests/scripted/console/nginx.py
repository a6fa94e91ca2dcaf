"""The real nginx, in front of a replica."""

import contextlib
import subprocess

from cluster import until
from ports import free_base_port, takes_connections

CONFIG = """
daemon off;
master_process off;
pid nginx.pid;
events {{}}
http {{
    access_log off;
    client_body_temp_path body;
    proxy_temp_path proxy;
    fastcgi_temp_path fastcgi;
    scgi_temp_path scgi;
    uwsgi_temp_path uwsgi;
    server {{
        listen 127.0.0.1:{port} {tls};
        {server}
    }}
}}
"""


@contextlib.contextmanager
def nginx(folder, server):
    """Serves these directives of a server block, and gives its port."""
    port = free_base_port() + 1
    config = folder / "nginx.conf"
    config.write_text(CONFIG.format(port=port, tls="ssl" if "ssl_certificate" in server else "", server=server))
    process = subprocess.Popen(["nginx", "-p", folder, "-c", config, "-e", "stderr"], stdin=subprocess.DEVNULL)

    def listens():
        assert process.poll() is None, "nginx has ended"
        return takes_connections(f"127.0.0.1:{port}")

    try:
        until("nginx listens", listens)
        yield port
    finally:
        process.kill()
        process.wait()
