"""Real replicas on loopback, which a test calls by JSON over HTTP."""

import base64
import contextlib
import functools
import http.client
import json
import random
import ssl
import subprocess
import threading

from processes import wait_for
from serving import Replicas

TIMEOUT = 60


class Refused(Exception):
    def __init__(self, answer):
        super().__init__(answer)
        self.reason = answer.get("reason")


until = functools.partial(wait_for, seconds=TIMEOUT)


def item(body, **options):
    return {"body": base64.b64encode(body.encode() if isinstance(body, str) else body).decode(), **options}


def make_callers(binary, folder, rights):
    """Gives a file of callers with these rights, and their tokens by name."""
    tokens, sections = {}, []
    for name, right in rights.items():
        made = subprocess.run([binary, "token", name], capture_output=True, text=True, check=True)
        tokens[name] = made.stdout.strip()
        sections.append(f"{made.stderr}\n{right}\n")
    callers = folder / "callers.toml"
    callers.write_text("".join(sections))
    return callers, tokens


class HttpReplicas(Replicas):
    def __init__(self, binary, folder, replicas=3, flags=(), token=None, ca=None, history_step="1s"):
        super().__init__(binary, folder, replicas)
        self.flags, self.token, self.http = flags, token, {}
        # Otherwise the page would warn of this machine's disk if that is nearly full.
        self._variables["FTQUEUE_DISK_QUOTA"] = "4GiB"
        if history_step:
            self._variables["FTQUEUE_HISTORY_STEP"] = history_step
        self.tls = ca and ssl.create_default_context(cafile=ca)
        self.threads = []
        self.ending = threading.Event()

    def __exit__(self, *_):
        self.ending.set()
        super().__exit__()
        for thread in self.threads:
            thread.join()

    def start(self, replica):
        if replica not in self.http:
            self.http[replica] = self._reserve_tcp_port()
        super().start(replica, "--http", self.http[replica], *self.flags)

    def wait(self):
        until("all replicas serve", self.all_serve)

    def all_serve(self):
        with contextlib.suppress(OSError):
            views = [self.request("/status.json", replica=replica) for replica in self.running()]
            return all(view["serving"] and all(one["state"] == "serving" for one in view["replicas"]) for view in views)

    def url(self, fragment="", replica=0):
        return f"{'https' if self.tls else 'http'}://{self.http[replica]}/{fragment}"

    def request(self, path, message=None, replica=0):
        headers = {"Content-Type": "application/json", "Connect-Timeout-Ms": "50000"}
        if self.token:
            headers["Authorization"] = f"Bearer {self.token}"
        connect = functools.partial(http.client.HTTPSConnection, context=self.tls) if self.tls else http.client.HTTPConnection
        with contextlib.closing(connect(self.http[replica], timeout=TIMEOUT)) as connection:
            if message is None:
                connection.request("GET", path, headers=headers)
            else:
                connection.request("POST", path, json.dumps(message), headers)
            response = connection.getresponse()
            answer = json.load(response)
        if response.status != 200:
            raise Refused(answer)
        return answer

    def call(self, method, **message):
        return self.request(f"/ftqueue.v1.Queues/{method}", message)

    def push(self, queue, *bodies, **options):
        items = [item(body, **options) for body in bodies]
        batches = [items[at : at + 100] for at in range(0, len(items), 100)]
        return [id for batch in batches for id in self.call("Push", queue=queue, items=batch)["ids"]]

    def receive(self, queue, most=1, worker="", wait="0s"):
        answer = self.call("Receive", queues=[queue], maxItems=most, worker=worker, wait=wait, leaseDuration="600s")
        return [item["lease"] for item in answer.get("items", [])]

    def bury(self, queue, count, error):
        """Makes the next ready items dead."""
        while count > 0:
            leases = self.receive(queue, min(count, 100), "mailer-1")
            self.call("Release", leases=leases, error=error, dead=True)
            count -= len(leases)

    def counts(self, queue):
        """The counts that are not zero, by a call that the page does not use for them."""
        found = self.call("ListQueues", prefix=queue)["queues"][0]
        return {state: int(found[state]) for state in ("ready", "leased", "delayed", "dead") if state in found}

    def keep(self, step, pause=0.1):
        """Repeats a step in the background, until the cluster ends."""

        def repeat():
            while not self.ending.wait(pause):
                # Tests kill replicas under it.
                with contextlib.suppress(OSError, Refused, http.client.HTTPException):
                    step()

        self.threads.append(threading.Thread(target=repeat))
        self.threads[-1].start()

    def flow(self, queue, batch, worker):
        """Keeps items going through a queue."""

        def step():
            self.push(queue, *["{}"] * random.randint(1, 2 * batch))
            if leases := self.receive(queue, 100, worker):
                self.call("Ack", leases=leases)

        step()
        self.keep(step, 0.25)
