import dns from "node:dns";
import http2 from "node:http2";
import { isIP } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { checkServerIdentity } from "node:tls";
import { gunzipSync } from "node:zlib";
import type { Call } from "../schema.js";
import { onAbort, within } from "../time.js";
import { decode } from "./codec.js";
import { CallError, ofResponse, PROXIES } from "./errors.js";
import { authorization, pem, type Settings } from "./settings.js";

// A replica has failed once it is silent for this many beats, which make up `failoverAfter`.
const BEATS = 4;
const LONGEST_RESPONSE = 64 << 20;
const NO_HTTP_2 = `it does not speak HTTP/2: name a gRPC port, or turn HTTP/2 on in the proxy; ${PROXIES}`;
type Head = http2.IncomingHttpHeaders & http2.IncomingHttpStatusHeader;

/** One HTTP/2 connection to one replica. It keeps the process alive only during calls. */
export class Link {
  readonly #session: http2.ClientHttp2Session;
  readonly #headers: http2.OutgoingHttpHeaders;
  readonly #ready = Promise.withResolvers<void>();
  readonly #beat: number;
  #state: "resolving" | "connecting" | "ready" = "connecting";
  #failure = "";
  #calls = 0;
  #silentBeats = 0;
  #watch?: NodeJS.Timeout;
  #isRetired = false;

  /** A name can stand for several replicas: `turn` chooses the first address. Throws if a file cannot be used. */
  constructor(
    readonly endpoint: string,
    settings: Settings,
    turn = 0,
  ) {
    this.#beat = settings.failoverAfter / BEATS;
    const { tlsName } = settings;
    const bearer = authorization(settings);
    this.#headers = {
      ":method": "POST",
      // Proxies route by it. Node's own choice lacks the brackets of an IPv6 address.
      ":authority": isIP(tlsName) === 6 ? `[${tlsName}]` : tlsName || endpoint,
      "content-type": "application/json",
      "connect-protocol-version": "1",
      // Without it, a proxy can choose any encoding.
      "accept-encoding": "identity",
      ...(bearer && { authorization: bearer }),
    };
    const name = tlsName || endpoint.replace(/^\[|\]?:\d+$/g, "");
    const lookup = (host: string, _: unknown, found: (error: Error | null, addresses: dns.LookupAddress[]) => void) => {
      this.#state = "resolving";
      dns.lookup(host, { all: true }, (error, all = []) => {
        this.#state = "connecting";
        all.sort((one, other) => one.address.localeCompare(other.address));
        found(error, [...all.splice(turn % all.length), ...all]);
      });
    };
    this.#session = http2.connect(`${settings.tlsCa ? "https" : "http"}://${endpoint}`, {
      ...({ lookup, autoSelectFamily: true } as object),
      ca: pem(settings.tlsCa),
      cert: pem(settings.tlsCert),
      key: pem(settings.tlsKey),
      rejectUnauthorized: true,
      // SNI cannot be an address, or end with a dot.
      servername: isIP(name) ? "" : name.replace(/\.$/, ""),
      checkServerIdentity: (_, certificate) => checkServerIdentity(name, certificate),
      // In MB. With the default of 10, a burst of long jobs breaks the connection.
      maxSessionMemory: 1000,
      settings: { enablePush: false, initialWindowSize: 2 << 20 },
    });
    this.#session.unref();
    // Each further address of a name gets a new socket, which does not inherit that.
    this.#session.once("connect", () => this.#session.unref());
    this.#session.on("error", (error) => {
      const isOther = this.#state !== "ready" && /^ERR_HTTP2_ERROR$|NO_APPLICATION_PROTOCOL/.test(error.code);
      this.close(isOther ? NO_HTTP_2 : error.message || error.code);
    });
    this.#session.on("close", () => this.close());
    // A paused replica's kernel still accepts connections. Nothing is sent before the replica itself has spoken.
    this.#session.once("remoteSettings", () => {
      this.#session.setLocalWindowSize(4 << 20);
      this.#state = "ready";
      this.#silentBeats = 0;
      this.#ready.resolve();
    });
  }

  get isOpen(): boolean {
    return !this.#session.closed && !this.#session.destroyed;
  }

  /** One try. Throws a `CallError`, or the signal's reason. */
  async call(call: Call, body: string, timeout: number, signal?: AbortSignal): Promise<unknown> {
    this.#calls++;
    this.#watch ??= this.#startWatch();
    try {
      // No connection is made while the caller's own code, such as a burst of sends, blocks the event loop.
      if (this.#state !== "ready") await nextTurn();
      const end = performance.now() + timeout;
      if (this.#state !== "ready") await within(timeout, this.#ready.promise, signal);
      signal?.throwIfAborted();
      const left = end - performance.now();
      if (this.#state === "ready" && this.isOpen && left > 0) return await this.#exchange(call, body, left, signal);
      const message = `cannot connect to ${this.endpoint}: ${this.#failure || "the time is over"}`;
      throw new CallError(message, "UNAVAILABLE", this.#failure ? "NOT_CONNECTED" : "NOT_SENT");
    } finally {
      if (--this.#calls === 0 && this.#isRetired) this.close();
    }
  }

  /** Closes the link once its calls have ended. */
  retire(): void {
    this.#isRetired = true;
    if (this.#calls === 0) this.close();
  }

  close(why = "the connection was closed"): void {
    this.#failure ||= why;
    this.#ready.resolve();
    this.#session.destroy();
  }

  async #exchange(call: Call, body: string, timeout: number, signal?: AbortSignal): Promise<unknown> {
    const stream = this.#session.request({ ...this.#headers, ":path": call.path, "connect-timeout-ms": `${Math.ceil(timeout)}` });
    const ended = Promise.withResolvers<true>();
    let headers: Head = {};
    const pieces: Uint8Array[] = [];
    let length = 0;
    stream.on("response", (received) => {
      this.#silentBeats = 0;
      headers = received;
    });
    stream.on("data", (piece: Uint8Array) => {
      this.#silentBeats = 0;
      pieces.push(piece);
      length += piece.length;
      if (length > LONGEST_RESPONSE) this.close("the response is too long");
    });
    for (const event of ["end", "error", "close"]) stream.on(event, () => ended.resolve(true));
    stream.end(body);

    const late = performance.now() + timeout + this.#beat;
    const forget = onAbort(signal, () => ended.resolve(true));
    // After the event loop was blocked, timers fire before the response is read.
    const hasEnded =
      (await within(timeout, ended.promise)) ?? (performance.now() > late && (await within(timeout, ended.promise)));
    forget();
    if (!stream.closed && !stream.readableEnded) stream.close(http2.constants.NGHTTP2_CANCEL);
    signal?.throwIfAborted();
    if (!hasEnded) throw new CallError(`${this.endpoint}: no response came in time`, "DEADLINE_EXCEEDED", "NO_ANSWER", "unknown");
    // A proxy closes a connection after so many requests, and refuses those that have crossed its notice.
    if (stream.rstCode === http2.constants.NGHTTP2_REFUSED_STREAM && !headers[":status"]) {
      throw new CallError(`${this.endpoint}: it takes no more calls on this connection`, "UNAVAILABLE", "NOT_CONNECTED");
    }
    return this.#read(call, headers, Buffer.concat(pieces));
  }

  #read(call: Call, headers: Head, body: Buffer): unknown {
    const { ":status": status, "content-type": type = "", "content-encoding": encoding } = headers;
    if (!status) {
      throw new CallError(
        `${this.endpoint}: ${this.#failure || "the call was reset"}`,
        "UNAVAILABLE",
        "CONNECTION_LOST",
        "unknown",
      );
    }
    let error: CallError;
    try {
      const text = (
        encoding === "gzip" ? gunzipSync(new Uint8Array(body), { maxOutputLength: LONGEST_RESPONSE }) : body
      ).toString();
      if (status === 200 && type.startsWith("application/json")) return decode(call.output, JSON.parse(text));
      error = ofResponse(this.endpoint, status, JSON.parse(text));
    } catch {
      error = ofResponse(this.endpoint, status, undefined);
    }
    throw error;
  }

  /** Only pings tell a paused replica from a long wait. */
  #startWatch(): NodeJS.Timeout {
    this.#silentBeats = 0;
    let last = performance.now();
    return setInterval(() => {
      // If this process was blocked, it may be the one that has not spoken.
      if (this.#state !== "resolving" && performance.now() - last < 1.5 * this.#beat) this.#silentBeats++;
      last = performance.now();
      if (this.#calls === 0 || this.#session.destroyed) {
        clearInterval(this.#watch);
        this.#watch = undefined;
      } else if (this.#silentBeats >= BEATS) {
        this.close("the replica is silent");
      } else if (this.#state === "ready") {
        this.#session.ping((error) => {
          if (!error) this.#silentBeats = 0;
        });
      }
    }, this.#beat).unref();
  }
}
