import type { Caller } from "../client/client.js";
import { type CallError, is, isWorkerOutage } from "../client/errors.js";
import type { ChildResult, Item, JoinInput, ListResultsResponse, ProgressInput, SaveRequest, Verdict } from "../generated/api.js";
import { MINUTE, sleep } from "../time.js";
import { Misfit, OTHER_CODE } from "./endings.js";
import { counts } from "./results.js";

const PAUSE = 500;
/** How long a `Save` without children is repeated while there is no space. */
const PATIENCE = 2000;
const PROGRESS_EVERY = 1000;

/** The attempt that has the lease. */
export interface Holder {
  readonly app: { readonly client: Caller };
  readonly item: Item;
  /** Why it must end, if it must. */
  readonly stopped?: Error;
  /** The wait for this call to the cluster does not count against the job's time limit. */
  untimed<T>(call: Promise<T>): Promise<T>;
}

/** The calls of a flow on one lease. One `Save` is in flight at a time, and none overtakes one that has not succeeded. */
export class Saver {
  /** From the latest response. */
  children;
  /** The latest progress of this run. */
  reported?: ProgressInput;
  #version: bigint;
  #pending?: SaveRequest;
  #last: Promise<unknown> = Promise.resolve();
  #progress?: ProgressInput;
  #timer?: NodeJS.Timeout;
  #isReporting = false;
  #isClosed = false;

  constructor(private readonly host: Holder) {
    this.children = counts(host.item.saved?.children);
    this.#version = host.item.saved?.version ?? 0n;
  }

  /**
   * If children find no space, a request with as many as fit replaces this one, and at last an empty one does.
   * It then returns the refusal. A late try of any of them can be the one that counts, so the run must end.
   * `isPatient` repeats a request without children for a minute.
   */
  save(request: SaveRequest, fewer?: (count: number) => SaveRequest, isPatient = false): Promise<CallError | undefined> {
    const patience = isPatient ? MINUTE : PATIENCE;
    const saving = this.#last.then(async () => {
      await this.#sendPending(patience);
      const shared = { progress: this.#progress, lease: this.host.item.lease, version: this.#version + 1n };
      this.#progress = undefined;
      for (let refusal: CallError | undefined; ; ) {
        const hasChildren = Boolean(request.children?.length);
        this.#pending = undefined;
        // Without live children the job is released, which also stops late tries. A first Save would only take memory.
        if (refusal && !hasChildren && !this.children.live) return refusal;
        this.#pending = { ...request, ...shared };
        try {
          await this.#sendPending(hasChildren ? 0 : patience);
          return refusal;
        } catch (error) {
          if (!is(error, "RESOURCE_EXHAUSTED") || !hasChildren) throw error;
          const fits = refusal ? 0 : Number((error as CallError).metadata.fits);
          request = fewer && fits ? fewer(fits) : {};
          refusal = error as CallError;
        }
      }
    });
    this.#last = saving.catch(() => {});
    return saving;
  }

  report(progress: ProgressInput): void {
    this.#progress = this.reported = progress;
    if (!this.#isReporting) void this.#report();
  }

  /** Ends the reports in the background. */
  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
  }

  async *results(after: number): AsyncGenerator<ChildResult[]> {
    for (let more = true; more; ) {
      const page = await this.#list(after);
      more = page.more;
      after = Number(page.results.at(-1)?.number ?? after);
      yield page.results;
    }
  }

  /** There is none if children are live again, or have given results after this number. */
  async verdict(after: number, join: JoinInput): Promise<Verdict | undefined> {
    return (await this.#list(after, join)).verdict;
  }

  async #list(after: number, join?: JoinInput): Promise<ListResultsResponse> {
    const { app, item } = this.host;
    const list = () =>
      app.client.call("ListResults", { lease: item.lease, after, pageSize: 1000, join }).catch((error) => {
        const { right, queue = item.queue } = Object(error.metadata);
        if (!is(error, "PERMISSION_DENIED") || (right === "work" && queue === item.queue)) throw error;
        // The results stay, so the flow goes on once an operator has granted the permission.
        throw new Misfit(OTHER_CODE + error.message);
      });
    const page = await this.host.untimed(persist(this.host, list));
    this.children = counts(page.children);
    return page;
  }

  async #report(): Promise<void> {
    this.#isReporting = Boolean(this.#progress) && !this.#isClosed;
    if (!this.#isReporting) return;
    await this.save({}).catch(() => {});
    this.#timer = setTimeout(() => this.#report(), PROGRESS_EVERY).unref();
  }

  async #sendPending(patience: number): Promise<void> {
    const request = this.#pending;
    if (!request) return;
    const save = () => this.host.app.client.call("Save", request);
    // A step can finish just after the time limit. The next attempt would do its work again.
    const isLate = this.host.stopped && request.finishedStep !== undefined;
    const late = isLate ? await save().catch(() => undefined) : undefined;
    this.children = counts((late ?? (await persist(this.host, save, patience))).children);
    this.#pending = undefined;
    this.#version++;
  }
}

/** The job's own archive, or that of the dead job whose failure it handles. */
export async function readArchive(host: Holder, ofFailure = false): Promise<Uint8Array> {
  const { lease, saved, failure } = host.item;
  const archive = new Uint8Array(Number((ofFailure ? failure : saved)?.archiveBytes ?? 0));
  for (let offset = 0; offset < archive.length; ) {
    const { data } = await host.untimed(persist(host, () => host.app.client.call("ReadArchive", { lease, offset, ofFailure })));
    if (!data.length) throw new Error(`its archive ends after ${offset} of ${archive.length} bytes`);
    archive.set(data, offset);
    offset += data.length;
  }
  return archive;
}

/** It gives up on a full cluster, because parents can hold the very space that their children need. */
async function persist<T>(host: Holder, call: () => Promise<T>, patience = 0): Promise<T> {
  for (let refusals = 0; ; await sleep(PAUSE)) {
    if (host.stopped) throw host.stopped;
    try {
      return await call();
    } catch (error) {
      if (!isWorkerOutage(error) && !(is(error, "RESOURCE_EXHAUSTED") && ++refusals <= patience / PAUSE)) throw error;
    }
  }
}
