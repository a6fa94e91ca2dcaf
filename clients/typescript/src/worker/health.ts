// The health probe. It runs on the keeper's thread, so that it can say why a blocked worker does not work.

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";

const MAX_CONNECTIONS = 16;
const MAX_REQUEST = 8192;
const TIMEOUT = 5000;

/** Each check says what is wrong, or returns an empty text. Returns the server's URL. */
export async function serveHealth(address: string, whyNotLive: () => string, whyNotReady: () => string): Promise<string> {
  const [, host = "", port] = /^(.+):(\d+)$/.exec(address) ?? [];
  if (!host || Number(port) > 65_535) throw new Error(`health must be HOST:PORT, such as 127.0.0.1:8081, not '${address}'`);
  const limits = { maxHeaderSize: MAX_REQUEST, requestTimeout: TIMEOUT, connectionsCheckingInterval: TIMEOUT };
  const server = createServer(limits, (request, response) => {
    const path = request.url?.split("?")[0];
    const problem = path === "/livez" ? whyNotLive() : path === "/readyz" ? whyNotReady() : undefined;
    const [status, text] = problem === undefined ? [404, "use /livez or /readyz"] : problem ? [503, problem] : [200, "ok"];
    response.writeHead(status, { "Content-Type": "text/plain", Connection: "close" }).end(`${text}\n`);
  });
  server.maxConnections = MAX_CONNECTIONS;
  server.timeout = TIMEOUT;
  await once(server.listen(Number(port), host.replace(/^\[(.*)]$/, "$1")), "listening").catch((error) => {
    throw new Error(`cannot serve the health probe at ${address}: ${error.message}`);
  });
  return `http://${host}:${(server.address() as AddressInfo).port}`;
}
