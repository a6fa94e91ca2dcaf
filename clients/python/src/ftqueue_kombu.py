"""Teaches kombu the scheme `ftqueue://`.

kombu has no entry point for transports, but it loads those for serializers at its start. So this module is listed as a
serializer that encodes and decodes nothing. It lies outside the package, so that kombu's start does not import gRPC.
"""

from kombu.transport import TRANSPORT_ALIASES

TRANSPORT_ALIASES.setdefault("ftqueue", "ftqueue.celery.transport:Transport")

NO_SERIALIZER = (None, None, "application/x-ftqueue-none")
