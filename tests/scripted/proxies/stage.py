"""Real proxies before a replica."""

import contextlib
import os
import signal
import subprocess
from pathlib import Path
from typing import Any

from ftqueue.testing import Cluster
from ports import reserve_port, takes_connections
from processes import wait_for

from clients import Trip

NAME = "queue.example"
_NGINX = """
load_module /usr/lib/nginx/modules/ngx_stream_module.so;
daemon off;
master_process off;
pid nginx.pid;
events {}
"""
_HTTP = """
http {
    access_log off;
    client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
    ssl_certificate CERTS/replica.pem;
    ssl_certificate_key CERTS/replica.key;
    SETTINGS
}
"""
_ARGUMENTS = {
    "nginx": "-p . -e stderr -c settings.yaml",
    "HAProxy": "-db -f settings.yaml",
    "Traefik": "--entrypoints.web.address=ADDRESS --providers.file.filename=settings.yaml"
    " --global.checknewversion=false --global.sendanonymoususage=false",
    "Envoy": "--concurrency 1 --disable-hot-restart --log-level warn -c settings.yaml",
}


class Stage:
    """What one test starts."""

    def __init__(self, cluster: Cluster, certs: Path, folder: Path, cleanup: contextlib.ExitStack) -> None:
        self.cluster, self.folder, self._certs, self._cleanup = cluster, folder, certs, cleanup

    def address(self) -> str:
        return reserve_port(self._cleanup)

    def proxy(self, kind: str, settings: str) -> dict[str, str]:
        """Starts a proxy whose settings name 0.0.0.0, port 7000, and q0:7001 to q2:7001. Returns a client's variables."""
        address = self.address()
        port, replica = address.partition(":")[2], self.cluster.endpoints[0]
        folder = self.folder / f"{kind}-{port}"
        folder.mkdir()
        changes = {
            "listen 7000": f"listen {address}",
            "bind :7000": f"bind {address}",
            "0.0.0.0, port_value: 7000": f"127.0.0.1, port_value: {port}",
        }
        for host in ("q0", "q1", "q2"):
            changes[f"{host}:7001"] = replica
            changes[f"{host}, port_value: 7001"] = replica.replace(":", ", port_value: ")
        for old, new in changes.items():
            settings = settings.replace(old, new)
        if kind == "nginx":
            in_http = _HTTP.replace("CERTS", str(self._certs)).replace("SETTINGS", settings)
            settings = _NGINX + (settings if settings.startswith("stream") else in_http)
        # Traefik and Envoy choose the format by this ending, and the others do not mind it.
        (folder / "settings.yaml").write_text(settings)
        command = [kind.lower(), *_ARGUMENTS[kind].replace("ADDRESS", address).split()]
        process = subprocess.Popen(command, cwd=folder, start_new_session=True)
        self._cleanup.callback(process.wait)
        self._cleanup.callback(lambda: process.poll() is None and os.killpg(process.pid, signal.SIGKILL))
        wait_for(f"{kind} to listen", lambda: process.poll() is not None or takes_connections(address))
        assert process.poll() is None, f"{kind} has ended"
        tls = {"FTQUEUE_TLS_CA": str(self._certs / "ca.pem"), "FTQUEUE_TLS_NAME": NAME}
        return {"FTQUEUE_ENDPOINTS": address} | (tls if f"{address} ssl" in settings else {})

    def trip(self, client: str, variables: dict[str, str], name: str = "", **options: Any) -> Trip:
        """Starts a client's sample in the folder `name`, or in that of the client."""
        trip = Trip(client, self.folder / (name or client), variables, **options)
        self._cleanup.callback(trip.close)
        return trip
