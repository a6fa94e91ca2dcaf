"""Which replica a client calls. All its calls share one link, until a try on that link fails."""

import copy
import threading
import time
import weakref
from concurrent.futures import Future

from .._logger import log
from ..errors import Error
from . import failure, search
from .settings import Settings
from .steps import Steps, T, Wait
from .transport.link import Link

# Seconds between two refreshes of the cluster's endpoints.
_LEARN_EVERY = 10
# Seconds after which a response is late.
_LATE = 0.25
# Seconds in which a client that finds no place tries each replica once.
_MOVE_EVERY = 30
# After so many seconds without such a refusal, the next one is news.
_WARN_AFTER = 300


class Replicas:
    # How many fake clusters are in use. A test then hardly means to call a real one.
    fakes = 0

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._lock = threading.Lock()
        # In the order in which they are tried: the one that failed last is at the end.
        self._endpoints = list(settings.endpoints)
        self._link: Link | None = None
        self._links: weakref.WeakSet[Link] = weakref.WeakSet()
        self._search: Future[Link | Error] | None = None
        self._next_learning = 0.0
        # How many more links it can leave for lack of a place, and until when that count holds.
        self._moves, self._moves_end = 0, 0.0
        self._crowded_until = 0.0
        self.is_closed = False
        # Whether the log can still say that the client knows only one replica, and that it passes a fake cluster by.
        self.warns_if_alone = len(settings.endpoints) == 1
        self.warns_of_fake = True

    def __len__(self) -> int:
        return len(self._endpoints)

    def link(self, deadline: float) -> Steps[Link | Error]:
        if Replicas.fakes and self.warns_of_fake:
            self.warns_of_fake = False
            log.warning("this Client calls a real cluster, and not the test's fake: use app.client instead")
        with self._lock:
            if self.is_closed:
                return failure.closed()
            if self._link:
                if time.monotonic() >= self._next_learning:
                    self._start_learning(self._link)
                return self._link
            if not self._search:
                found: Future[Link | Error] = Future()
                threading.Thread(target=self._find, args=(found,), name="ftqueue-connect", daemon=True).start()
                self._search = found
            found = self._search
        yield Wait(deadline - time.monotonic(), found)
        if not found.done():
            return failure.not_sent()
        result = found.result()
        # Several calls can wait for one search, and each sets the outcome of its own error.
        return copy.copy(result) if isinstance(result, Error) else result

    def leave(self, link: Link, why: Error | None = None) -> None:
        """The next try goes to another replica. Calls that still wait on `link` go on."""
        with self._lock:
            if self._link is not link:
                return
            self._link = None
            self._endpoints.sort(key=lambda endpoint: endpoint == link.endpoint)
            if why and why.reason == "REMOVED":
                # It may be the last replica that this client knows, and it answers for a few more seconds.
                self._start_learning(link)

    def stays(self, link: Link) -> bool:
        """After a refusal for lack of a place. If all replicas have refused, further connections would only add load."""
        with self._lock:
            if self._link is not link:
                return False
            if (now := time.monotonic()) >= self._moves_end:
                self._moves, self._moves_end = len(self._endpoints), now + _MOVE_EVERY
            self._moves -= 1
            return self._moves < 0

    def warn_of_polling(self, why: Error) -> None:
        """Only once, until receives have had places to wait for a while."""
        if time.monotonic() >= self._crowded_until:
            log.warning("receives cannot wait, so they ask for jobs about once a second: %s", why)
        self._crowded_until = time.monotonic() + _WARN_AFTER

    def waiting_for(self, link: Link, call: Steps[T], wait: float = 0) -> Steps[T]:
        """Leaves the link if the caller gives up on a late response, as by an alarm or `asyncio.timeout`.

        A caller with less patience than `failover_after` would otherwise call a silent replica again and again.
        """
        late = time.monotonic() + wait + _LATE
        try:
            return (yield from call)
        except GeneratorExit:
            if time.monotonic() >= late:
                self.leave(link)
            raise

    def close(self) -> None:
        with self._lock:
            self.is_closed = True
            self._link, links = None, list(self._links)
        for link in links:
            link.close()

    def _find(self, found: Future[Link | Error]) -> None:
        result: Link | Error = failure.not_connected("connecting failed unexpectedly")
        try:
            result = search.connect(list(self._endpoints), self._settings)
        finally:
            with self._lock:
                self._search = None
                if self.is_closed:
                    result = failure.closed()
                elif isinstance(result, Link):
                    self._link = result
                    self._links.add(result)
            found.set_result(result)

    def _start_learning(self, link: Link) -> None:
        self._next_learning = time.monotonic() + _LEARN_EVERY
        threading.Thread(target=self._learn, args=(link,), name="ftqueue-endpoints", daemon=True).start()

    def _learn(self, link: Link) -> None:
        configuration = search.configuration_at(link.aside(), self._settings)
        everyone = [place.get("endpoint", "") for place in configuration.get("places", [])]
        # Any other address can be a proxy, or a name for several replicas.
        if self.warns_if_alone and len(everyone) > 1 and self._settings.endpoints[0] in everyone:
            self.warns_if_alone = False
            message = "this client knows only one of %d replicas, and fails while that one is down: list all, as in %r"
            log.warning(message, len(everyone), ",".join(filter(None, everyone)))
        current = search.current_endpoints(configuration, list(self._endpoints), self._settings)
        if current is None:
            return
        with self._lock:
            # Configured endpoints always stay: advertised ones may be unreachable outside the replicas' network.
            kept = [known for known in self._endpoints if known in current or known in self._settings.endpoints]
            self._endpoints = list(dict.fromkeys(kept + current))
