"""The same database through SQLAlchemy, with an outbox of its own."""

import sqlalchemy as sa
from ftqueue.sqlalchemy import Outbox
from sqlalchemy.ext.asyncio import create_async_engine

from .queue import app

_URL = "postgresql+psycopg://shop@127.0.0.1/postgres"

outbox = Outbox(app, sa.MetaData(), name="alchemy_outbox")
engine = sa.create_engine(_URL)
# The hardest case for a relay, which needs rollbacks.
autocommit_engine = sa.create_engine(_URL, isolation_level="AUTOCOMMIT")
async_engine = create_async_engine(_URL)
