"""What the files of the settings hold."""

import ssl
from pathlib import Path

from ..settings import Settings, bearer, bearer_in


def authorization(settings: Settings) -> str | None:
    """The value of that header. Like the function below, it raises `OSError` or `ValueError` for an unusable file."""
    if settings.token_file:
        return bearer_in(settings.token_file)
    return None if settings.token is None else bearer(settings.token, "token")


def tls(settings: Settings) -> ssl.SSLContext | None:
    if not settings.tls_ca:
        return None
    # The errors of `ssl` name no file.
    for file in filter(None, (settings.tls_ca, settings.tls_cert, settings.tls_key)):
        if b"-----BEGIN " not in Path(file).read_bytes():
            raise ValueError(f"{file}: expected a PEM file")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    context.set_alpn_protocols(["http/1.1"])
    files = settings.tls_ca
    try:
        context.load_verify_locations(settings.tls_ca)
        if settings.tls_cert:
            files = f"{settings.tls_cert} and {settings.tls_key}"
            # Without a password, OpenSSL would ask the terminal for that of an encrypted key.
            context.load_cert_chain(settings.tls_cert, settings.tls_key, password="")
    except ssl.SSLError as error:
        raise ValueError(f"{files}: {error}") from None
    return context
