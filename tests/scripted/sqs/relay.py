"""An HTTP relay that loses the answers of sends after they were executed. The SDK must then repeat them."""

import http.client
import threading
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Relay(ThreadingHTTPServer):
    """Loses the first good answer of every `nth` call. The attempts of a call go to the `targets` in turn."""

    def __init__(self, targets, nth=1):
        super().__init__(("127.0.0.1", 0), Handler)
        self.address = f"127.0.0.1:{self.server_port}"
        self.targets, self.nth = targets, nth
        self.lock = threading.Lock()
        # By the SDK's id of the call: how often it came, and its first good answer.
        self.attempts, self.answers = {}, {}
        self.lost = []
        self.after_loss = lambda: None
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def target(self, call):
        with self.lock:
            self.attempts[call] = self.attempts.get(call, 0) + 1
            return self.targets[(self.attempts[call] - 1) % len(self.targets)]

    def loses(self, call, answer):
        with self.lock:
            if call in self.answers:
                return False
            self.answers[call] = answer
            if len(self.answers) % self.nth:
                return False
            self.lost.append(answer.decode())
        self.after_loss()
        return True


class Handler(BaseHTTPRequestHandler):
    """Returning without an answer closes the connection."""

    def do_POST(self):
        call = self.headers["amz-sdk-invocation-id"]
        request = self.rfile.read(int(self.headers["Content-Length"]))
        target = http.client.HTTPConnection(self.server.target(call), timeout=60)
        # As some load balancers do, the relay gives each attempt a trace of its own.
        headers = dict(self.headers) | {"X-Amzn-Trace-Id": f"Root={uuid.uuid4()}"}
        try:
            target.request("POST", self.path, request, headers)
            answer = target.getresponse()
            body = answer.read()
        except (OSError, http.client.HTTPException):
            return
        finally:
            target.close()
        if answer.status == 200 and self.server.loses(call, body):
            return
        self.send_response_only(answer.status)
        for name, value in answer.getheaders():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass
