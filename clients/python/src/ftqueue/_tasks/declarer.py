"""The call `Declare`, which has all rules of deploys. A worker repeats it like the renewal of a lease."""

import asyncio
import contextlib
import logging
import secrets

from .._logger import log
from .._plain import pb
from .._plain.session import Session
from .._plain.steps import Steps, run_async
from ..errors import Error

# The cluster's queues with notes about the releases of apps.
NOTES = "ftqueue.releases."
_LEVELS = {pb.Notice.LEVEL_INFO: logging.INFO, pb.Notice.LEVEL_ERROR: logging.ERROR}


def declare(session: Session, request: pb.DeclareRequest, mode: pb.DeclareRequest.Mode) -> Steps[pb.DeclareResponse]:
    """Logs what the cluster says."""
    request.mode = mode
    response: pb.DeclareResponse = yield from session.call("Declare", request)
    for notice in response.notices:
        log.log(_LEVELS.get(notice.level, logging.WARNING), "%s", notice.text)
    return response


class Declarer:
    """A worker's calls. Without `stores`, it only learns what the cluster lacks.

    Attributes:
        held: The queues whose jobs must wait for their limits.
    """

    def __init__(self, session: Session, request: pb.DeclareRequest, *, stores: bool) -> None:
        self._session, self._request = session, request
        self._mode = pb.DeclareRequest.MODE_WORK if stores else pb.DeclareRequest.MODE_WATCH
        self._pause = 0.0
        self._must_leave = False
        self.held: set[str] = set()
        request.worker = secrets.token_hex(8)

    def renew(self) -> Steps[None]:
        """The first call, or any later one."""
        # A call that fails can still have counted.
        self._must_leave = self._mode == pb.DeclareRequest.MODE_WORK and bool(self._request.app)
        response = yield from declare(self._session, self._request, self._mode)
        self._request.renewal, self.held = response.renewal, set(response.held)
        self._pause = response.renew_after.ToMilliseconds() / 1000

    async def keep(self) -> None:
        """Renews until it is cancelled. It finishes a call, unless it is cancelled again."""
        reason = ""
        while self._pause:
            await asyncio.sleep(self._pause)
            renewing = asyncio.create_task(run_async(self.renew()))
            try:
                await asyncio.shield(renewing)
                reason = ""
            except asyncio.CancelledError:
                # A call that arrived after `leave` would count as a running worker.
                with contextlib.suppress(Error):
                    await renewing
                raise
            except Error as error:
                if error.reason != reason:
                    log.warning("cannot keep schedules and settings up to date: %s; trying again", error)
                reason = error.reason

    def leave(self, session: Session) -> Steps[None]:
        """Lets an older release take over without waiting for this worker's silence."""
        if self._must_leave:
            self._must_leave = False
            yield from declare(session, self._request, pb.DeclareRequest.MODE_LEAVE)
