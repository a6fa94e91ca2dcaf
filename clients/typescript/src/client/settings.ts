import { readFileSync, statSync } from "node:fs";
import { resolve } from "node:path";
import { type Duration, millis } from "../time.js";

/** Files are read again for each connection. An empty text overrides a variable. */
export interface ClientOptions {
  /** `HOST:PORT` of each replica. Default: FTQUEUE_ENDPOINTS, or those of `ftqueue cluster`. */
  endpoints?: string | readonly string[];
  /** For one call with all its tries. Default: 10 s. */
  timeout?: Duration;
  /** How long a replica can be silent: at least 200 ms. Default: 1.5 s. Raise it on slow links. */
  failoverAfter?: Duration;
  /** Use TLS, and trust only the authorities in this PEM file. Default: FTQUEUE_TLS_CA. */
  tlsCa?: string;
  /** The name in the replicas' certificates. Default: FTQUEUE_TLS_NAME, or each endpoint's host. */
  tlsName?: string;
  /** The file with the caller's certificate. Default: FTQUEUE_CLIENT_CERT. */
  tlsCert?: string;
  /** The file with its key. Default: FTQUEUE_CLIENT_KEY. */
  tlsKey?: string;
  /** Another machine gets it only with `tlsCa`, or FTQUEUE_TRUSTED_NETWORK=true. Default: FTQUEUE_TOKEN. */
  token?: string;
  /** The file with the token. It takes precedence. Default: FTQUEUE_TOKEN_FILE. */
  tokenFile?: string;
}

export const CLIENT_OPTIONS = "endpoints timeout failoverAfter tlsCa tlsName tlsCert tlsKey token tokenFile".split(" ");

export interface Settings extends Required<ClientOptions> {
  endpoints: string[];
  timeout: number;
  failoverAfter: number;
}

export function settingsOf(options: ClientOptions): Settings {
  const variable = (name: string) => process.env[`FTQUEUE_${name}`] ?? "";
  // The program can change its directory before a file is read.
  const path = (file: string) => file && resolve(file);
  const listed = options.endpoints ?? (variable("ENDPOINTS") || "127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003");
  const settings = {
    endpoints: [...new Set(`${listed}`.trim().split(/\s*,\s*/))],
    timeout: millis(options.timeout ?? "10s"),
    failoverAfter: millis(options.failoverAfter ?? "1.5s"),
    tlsCa: path(options.tlsCa ?? variable("TLS_CA")),
    tlsName: options.tlsName ?? variable("TLS_NAME"),
    tlsCert: path(options.tlsCert ?? variable("CLIENT_CERT")),
    tlsKey: path(options.tlsKey ?? variable("CLIENT_KEY")),
    token: options.token ?? variable("TOKEN"),
    tokenFile: path(options.tokenFile ?? (options.token === undefined ? variable("TOKEN_FILE") : "")),
  };
  checkOptions(options, CLIENT_OPTIONS);
  const wrong = settings.endpoints.find((endpoint) => !isEndpoint(endpoint));
  if (wrong !== undefined) throw new TypeError(`'${wrong}' is not HOST:PORT, such as 127.0.0.1:7001 or [::1]:7001`);
  if (settings.failoverAfter < 200) throw new RangeError("failoverAfter must be at least 200 ms");
  // TLS was meant, so nothing must be sent without it.
  if (!settings.tlsCa && (settings.tlsName || settings.tlsCert)) throw new TypeError("tlsName and tlsCert need tlsCa");
  if (!settings.tlsCert !== !settings.tlsKey) throw new TypeError("tlsCert and tlsKey need each other");
  const remote = settings.endpoints.find((endpoint) => !/^(localhost|127(\.\d+){3}|\[::1\]):/i.test(endpoint));
  const isTrusted = settings.tlsCa || /^(1|true|yes|on)$/i.test(variable("TRUSTED_NETWORK"));
  if (remote && !isTrusted && (settings.token || settings.tokenFile)) {
    const cure = "set tlsCa or FTQUEUE_TLS_CA. If the network is trusted, set FTQUEUE_TRUSTED_NETWORK=true instead";
    throw new TypeError(`the token would travel unencrypted to ${remote}: ${cure}`);
  }
  try {
    // The first connection can come much later. A pipe is left alone, because reading it can block.
    if (settings.tokenFile && statSync(settings.tokenFile).isFile()) authorization(settings);
  } catch {
    // The first call reports it.
  }
  return settings;
}

/** In plain JavaScript, an unknown option would be ignored. */
export function checkOptions(options: object, known: string[]): void {
  const unknown = Object.keys(options).find((name) => !known.includes(name));
  if (unknown) throw new TypeError(`there is no option '${unknown}', only ${known.join(", ")}`);
}

export function isEndpoint(text: string): boolean {
  return /^(\[[\w:.]+\]|[\w.-]+):[1-9]\d*$/.test(text) && URL.canParse(`http://${text}`);
}

/** By file. One that is rewritten in place is unusable for a moment. */
const lastGood = new Map<string, { header: string; hasWarned?: true }>();

export function authorization({ token, tokenFile }: Settings): string | undefined {
  if (!tokenFile) return token ? bearer(token, "token") : undefined;
  try {
    const header = bearer(readFileSync(tokenFile, "utf8"), tokenFile);
    lastGood.set(tokenFile, { header });
    return header;
  } catch (error) {
    const last = lastGood.get(tokenFile);
    if (!last) throw error;
    const message = `cannot use the token file, so the last good token stays in use: ${(error as Error).message}`;
    if (!last.hasWarned) process.emitWarning(message, { code: "FTQUEUE_TOKEN_FILE" });
    last.hasWarned = true;
    return last.header;
  }
}

function bearer(text: string, source: string): string {
  const token = text.trim();
  // A wrong path must not send another secret, such as the cluster key.
  if (!/^ftq_[!-~]+$/.test(token)) throw new TypeError(`${source}: expected one token, which begins with ftq_`);
  return `Bearer ${token}`;
}

export function pem(file: string): string | undefined {
  if (!file) return undefined;
  const text = readFileSync(file, "utf8");
  // With an empty file, Node would trust the public authorities.
  if (!text.includes("-----BEGIN ")) throw new TypeError(`${file}: expected a PEM file`);
  return text;
}
