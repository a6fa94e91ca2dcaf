"""A client's endpoints, timeouts and credentials."""

import contextlib
import ipaddress
import os
import re
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Self, TypedDict

from .._logger import log
from ..values import Seconds
from .convert import seconds

File = str | os.PathLike[str]
Endpoints = str | Iterable[str] | None
_LOCAL_CLUSTER = "127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003"
_ENDPOINT = re.compile(r"(\[[\w:.%]+\]|[\w.-]+):(\d{1,5})", re.ASCII)
# By file: its last good header, and whether a warning has followed. Celery and workers make new clients as they run.
_last_good: dict[str, tuple[str, bool]] = {}


class ClientOptions(TypedDict, total=False):
    """The options of a client. Files are read again when it reconnects."""

    timeout: Seconds
    """How long a request may take, all its tries together; 10 s by default."""
    failover_after: Seconds
    """How long a replica may be silent before the client fails over; 1.5 s by default. Raise it on slow links."""
    tls_ca: File | None
    """Speak TLS, and trust only the authorities in this PEM file. Default: FTQUEUE_TLS_CA."""
    tls_name: str | None
    """The name that certificates must have, instead of each endpoint's host. Default: FTQUEUE_TLS_NAME."""
    tls_cert: File | None
    """The caller's certificate. Default: FTQUEUE_CLIENT_CERT."""
    tls_key: File | None
    """Its private key. Default: FTQUEUE_CLIENT_KEY."""
    token: str | None
    """The caller's token. Another machine gets it only with `tls_ca`, or FTQUEUE_TRUSTED_NETWORK=true. Default: FTQUEUE_TOKEN."""
    token_file: File | None
    """The file with the token. Default: FTQUEUE_TOKEN_FILE."""


@dataclass(frozen=True)
class Settings:
    """The options with their defaults. They can travel as JSON."""

    endpoints: list[str]
    timeout: float
    failover_after: float
    tls_ca: str | None
    tls_name: str | None
    tls_cert: str | None
    tls_key: str | None
    token: str | None = field(repr=False)
    token_file: str | None

    @classmethod
    def of(cls, endpoints: Endpoints, options: ClientOptions) -> Self:
        if unknown := options.keys() - ClientOptions.__annotations__.keys():
            raise TypeError(f"a client has no option {min(unknown)!r}")
        token, token_file = options.get("token"), options.get("token_file")
        if "token" not in options and "token_file" not in options:
            token, token_file = _variable("TOKEN"), _variable("TOKEN_FILE")
        settings = cls(
            endpoints=_parse((_variable("ENDPOINTS") or _LOCAL_CLUSTER) if endpoints is None else endpoints),
            timeout=seconds(options.get("timeout", 10)),
            failover_after=seconds(options.get("failover_after", 1.5)),
            tls_ca=_path(options.get("tls_ca", _variable("TLS_CA"))),
            tls_name=options.get("tls_name", _variable("TLS_NAME")),
            tls_cert=_path(options.get("tls_cert", _variable("CLIENT_CERT"))),
            tls_key=_path(options.get("tls_key", _variable("CLIENT_KEY"))),
            token=token,
            token_file=_path(token_file),
        )
        settings._check()
        # The first connection can come much later. A pipe is left alone, because reading it can block.
        if settings.token_file and os.path.isfile(settings.token_file):
            with contextlib.suppress(OSError, ValueError):
                bearer_in(settings.token_file)
        return settings

    @property
    def connect_timeout(self) -> float:
        """A DNS lookup can take longer than `failover_after`."""
        return max(self.failover_after, self.timeout / 2)

    def _check(self) -> None:
        if not (self.timeout > 0 and self.failover_after >= 0.2):
            raise ValueError("timeout must be positive, and failover_after at least 0.2 s")
        if not self.tls_ca and (self.tls_name or self.tls_cert):
            # TLS was meant, so nothing must be sent without it.
            raise ValueError("tls_name and tls_cert need tls_ca")
        if bool(self.tls_cert) != bool(self.tls_key):
            raise ValueError("tls_cert and tls_key need each other")
        if self.token and self.token_file:
            raise ValueError("give token or token_file, not both")
        if self.token:
            bearer(self.token, "token")
        is_trusted = (_variable("TRUSTED_NETWORK") or "").lower() in ("1", "true", "yes", "on")
        is_exposed = (self.token or self.token_file) and not self.tls_ca and not is_trusted
        if is_exposed and (remote := [each for each in self.endpoints if not _is_loopback(each)]):
            cure = "set tls_ca or FTQUEUE_TLS_CA. If the network is trusted, set FTQUEUE_TRUSTED_NETWORK=true instead"
            raise ValueError(f"the token would travel unencrypted to {remote[0]}: {cure}")


def _is_loopback(endpoint: str) -> bool:
    host = endpoint.rpartition(":")[0].strip("[]")
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host.lower() == "localhost"


def bearer(token: str, source: str) -> str:
    """The value of the header `authorization`."""
    # A wrong path must not send another secret, such as the cluster key.
    if not re.fullmatch(r"ftq_[!-~]+", token := token.strip()):
        raise ValueError(f"{source}: expected one token, which begins with ftq_")
    return f"Bearer {token}"


def bearer_in(file: str) -> str:
    """The same for a file. One that is rewritten in place is unusable for a moment, so its last good token stays."""
    try:
        with open(file, encoding="utf-8-sig") as opened:
            header = bearer(opened.read(), file)
    except (OSError, ValueError) as error:
        if file not in _last_good:
            raise
        header, has_warned = _last_good[file]
        if not has_warned:
            _last_good[file] = header, True
            log.warning("cannot use the token file, so the last good token stays in use: %s", str(error))
    else:
        _last_good[file] = header, False
    return header


def is_endpoint(text: str) -> bool:
    match = _ENDPOINT.fullmatch(text)
    return match is not None and 0 < int(match[2]) < 65_536


def _parse(endpoints: str | Iterable[str]) -> list[str]:
    listed = [text.strip() for text in (endpoints.split(",") if isinstance(endpoints, str) else endpoints)]
    for text in listed or [""]:
        if not is_endpoint(text):
            raise ValueError(f"{text!r} is not HOST:PORT, such as 127.0.0.1:7001 or [::1]:7001")
    return list(dict.fromkeys(listed))


def _variable(name: str) -> str | None:
    return os.environ.get(f"FTQUEUE_{name}") or None


def _path(file: File | None) -> str | None:
    # The program may change its directory before the file is read.
    return os.path.abspath(file) if file else None
