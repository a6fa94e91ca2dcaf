"""The broker's address and options."""

import re
from dataclasses import dataclass
from difflib import get_close_matches
from typing import Any, Self
from urllib.parse import unquote

from .._plain.convert import seconds
from .._plain.settings import ClientOptions, Settings

_URL = re.compile(r"ftqueue://(?P<endpoints>[^/?#@]*)(?:/(?P<name>[^?#@]*))?")
_EXAMPLE = "ftqueue://q0:7001,q1:7001,q2:7001"
_SECURITY_OPTIONS = ("tls_ca", "tls_name", "tls_cert", "tls_key", "token", "token_file")
# The values of `queue_order_strategy`, as kombu's transport for Redis has them.
QUEUE_ORDERS = ("round_robin", "priority", "sorted")


@dataclass(frozen=True)
class Options:
    """
    Attributes:
        prefix: What the name of each queue begins with.
        lease: In seconds.
        queue_order: One of `QUEUE_ORDERS`. Any other counts as the first.
    """

    client: Settings
    prefix: str
    lease: float
    queue_order: str

    @classmethod
    def of(cls, urls: list[str], given: dict[str, Any], wants_tls: bool) -> Self:
        """Ignores most unknown options: kombu adds its own, and those of the former broker may still be there."""
        endpoints: list[str] = []
        names = set()
        for url in urls:
            if not (match := _URL.fullmatch(url.strip())):
                # Without the address, which may hold a password.
                raise ValueError(
                    f"the broker's address must look like {_EXAMPLE}, without user, password or query; "
                    "put a token and other options into broker_transport_options"
                )
            endpoints += filter(None, match["endpoints"].split(","))
            names.add(unquote(match["name"] or "").strip("/"))
        if len(names) > 1:
            raise ValueError("the broker's addresses must all have the same path")

        for key in given.keys() - ClientOptions.__annotations__.keys():
            # If a misspelt tls_ca were ignored, the token would travel unencrypted.
            if str(key).lower().startswith(("tls", "ssl")) or get_close_matches(
                str(key).lower(), _SECURITY_OPTIONS, cutoff=0.8
            ):
                raise ValueError(
                    f"broker_transport_options has no {key!r}: expected one of {', '.join(_SECURITY_OPTIONS)}"
                )
        known: Any = {key: value for key, value in given.items() if key in ClientOptions.__annotations__}
        client = Settings.of(endpoints or None, known)
        if wants_tls and not client.tls_ca:
            raise ValueError("broker_use_ssl does not apply to FTQueue: set tls_ca in broker_transport_options")
        lease = seconds(given.get("lease", 30))
        if not 1 <= lease <= 12 * 3600:
            raise ValueError("lease must be from 1 s to 12 h")
        name = names.pop()
        return cls(client, f"{name}." if name else "", lease, str(given.get("queue_order_strategy") or QUEUE_ORDERS[0]))

    @property
    def key(self) -> tuple[str, str | None]:
        """Equal for connections that can share a client."""
        return repr(self), self.client.token
