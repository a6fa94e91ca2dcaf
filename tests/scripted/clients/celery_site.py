"""A Celery application with its workers, for the tests of Celery."""

import json
import os
import sys
import uuid

import ftqueue
import psutil
from processes import Program, wait_for
from programs import celery_tasks


class Site:
    """Queues of its own, by the path of the broker's address."""

    def __init__(self, replicas, cleanup):
        self.replicas, self.cleanup = replicas, cleanup
        self.name = uuid.uuid4().hex
        self.queue = f"{self.name}.celery"
        self.broker = f"ftqueue://{','.join(replicas.endpoints)}/{self.name}"
        self.configure()

    def configure(self, **settings):
        self.settings = settings
        self.app = self.cleanup.enter_context(celery_tasks.make_app(self.broker, **settings))

    def send(self, task, *arguments, **options):
        return self.app.tasks[task].apply_async(arguments, **options)

    def celery(self, *words, **environment):
        """Starts the command `celery`."""
        environment |= {
            "BROKER": self.broker,
            "SETTINGS": json.dumps(self.settings),
            "PYTHONPATH": os.path.dirname(__file__),
            "PYTHONUNBUFFERED": "1",
        }
        command = [sys.executable, "-m", "celery", "--app", "programs.celery_worker", *words]
        return self.cleanup.enter_context(Program(command, **environment))

    def worker(self, *flags, mingle=False, **environment):
        """Mingling takes a second."""
        worker = self.celery(
            "--quiet", "worker", "-c1", *flags, *([] if mingle else ["--without-mingle"]), **environment
        )
        wait_for("the worker", lambda: worker.said("ready") or worker.process.poll() is not None)
        assert worker.said("ready")
        return worker

    def ask(self, command, workers=1, **arguments):
        """The replies to a command of remote control, by worker."""
        replies = self.app.control.broadcast(command, arguments, reply=True, limit=workers, timeout=60)
        return {name: reply for each in replies for name, reply in each.items()}

    def queues(self):
        """By the name after the site's own."""
        with ftqueue.Client(self.replicas.endpoints) as client:
            return {queue.name.partition(".")[2]: queue for queue in client.list_queues(self.name)}

    def connections_of(self, worker):
        """Those of its main process to the replicas."""
        ports = {int(endpoint.split(":")[1]) for endpoint in self.replicas.endpoints}
        return [one for one in psutil.Process(worker.process.pid).net_connections() if one.raddr[1:] in zip(ports)]

    def counts(self):
        return self.replicas.counts(self.queue)

    def wait_until(self, **counts):
        wait_for(f"the counts {counts}", lambda: self.counts() == counts)

    def items(self):
        return self.replicas.records("peek", self.queue)


def agent_of(worker):
    children = psutil.Process(worker.process.pid).children()
    [agent] = [one for one in children if "ftqueue.celery" in " ".join(one.cmdline())]
    return agent
