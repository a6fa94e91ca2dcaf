// Rolling deploys and rollbacks: each queue has the declarations of the newest release that has a running worker.
//
// A release is what a worker declares, and the queues that it works on. It claims both kinds of queue. Releases are ranked by when
// the cluster first saw them. All workers apply this rule to the same notes, so they need no lock, and the next round corrects any
// mistake in a race. See docs/reference/python-deploys.md.

import { randomInt } from "node:crypto";
import { encode } from "../client/codec.js";
import { CallError, ignore, is, isOutage } from "../client/errors.js";
import { sha256 } from "../client/names.js";
import { type Declaration, declarationsOf, storeSchedule, subscriptionsOf } from "../tasks/declared.js";
import { oneLine } from "../tasks/items.js";
import type { Registry } from "../tasks/registry.js";
import { declaredValues } from "../tasks/settings.js";
import { matches } from "../tasks/subscriber.js";
import { MINUTE } from "../time.js";
import type { Missing } from "./missing.js";
import { ofOtherApps } from "./neighbours.js";
import { Orphans } from "./orphans.js";
import { KEEP_KEYS, keyOf, type Note, type Notes, newNote, Register } from "./register.js";

// After this silence a worker counts as gone.
const SILENCE = MINUTE;
// Further workers share notes, so that a round costs the same with any number of workers.
const WORKER_NOTES = 64;
const REMEMBERED = 100;
// Begins the id of a release. A stored id without a dash names no language.
const LANGUAGE = "ts-";

type Names = Pick<Note, "schedules" | "patterns">;
type Held = (queue: string) => string[];

/** One worker's part in this. */
export class Release {
  readonly #register: Register;
  readonly #orphans: Orphans;
  readonly #declarations: Declaration[];
  readonly #claims: string[];
  readonly #id: string;
  readonly #code: string;
  /** The queues to store in the next round, whatever their notes say. */
  readonly #pending: Set<string>;
  #worker = "";
  /** The cluster's time at the last round, and the notes of that round. */
  #last?: number;
  #seen = new Set<bigint>();
  /** The notes that were undone. They can stay for another round, which the log must not repeat. */
  readonly #undone = new Set<bigint>();
  /** The queues that workers with other declarations serve. */
  #shared: string[] = [];
  #isAlone = false;
  /** Why the last round has failed, if it has. */
  #reason = "";

  constructor(
    private readonly app: Registry,
    private readonly worksOn: readonly string[],
    private readonly missing: Missing,
  ) {
    this.#register = new Register(app);
    this.#orphans = new Orphans(app, this.#register);
    this.#declarations = declarationsOf(app);
    this.#claims = [...new Set([...worksOn, ...this.#declarations.map(({ queue }) => queue)])].sort();
    this.#pending = new Set(this.#claims);
    const parts = [
      ...Array.from(app.settings, ([queue, settings]) => [queue, declaredValues(settings)]),
      ...subscriptionsOf(app),
      ...app.schedules.map((schedule) => encode("Schedule", schedule)),
    ];
    const digest = (all: unknown[]) => sha256(`${all.map((part) => JSON.stringify(part)).sort()}`).slice(0, 16);
    this.#id = LANGUAGE + digest([...this.#claims, ...parts]);
    this.#code = digest(parts);
  }

  /** Whether the last round could not use the register. */
  get hasFailed(): boolean {
    return Boolean(this.#reason);
  }

  /** The first round. If the cluster takes no notes, it only stores the declarations. */
  async begin(): Promise<void> {
    try {
      await this.#apply(await this.#announce());
    } catch (error) {
      const isFinal = is(error, "PERMISSION_DENIED");
      if (!isFinal && !is(error, "CLOCKS_DIFFER") && (!is(error, "RESOURCE_EXHAUSTED") || isOutage(error))) throw error;
      [this.#isAlone, this.#reason] = [isFinal, (error as CallError).reason];
      await this.missing.declare(this.#declarations);
      const cure = isFinal ? "; give the worker push, work, read and manage on it" : "";
      const line = `a deploy can leave old schedules and settings behind: cannot use ${this.#register.queue}: ${error}${cure}`;
      this.app.logger[this.#declarations.length ? "warn" : "info"](oneLine(line));
    }
  }

  /** A further round. It only warns of a failure. */
  async round(): Promise<void> {
    if (this.#isAlone) return;
    try {
      await this.#apply(await this.#announce());
      if (this.#reason) this.app.logger.info("schedules and settings are kept up to date again");
      this.#reason = "";
    } catch (error) {
      const reason = error instanceof CallError ? error.reason : `${error}`;
      const line = oneLine(`cannot keep schedules and settings up to date: ${error}; trying again`);
      if (reason !== this.#reason) this.app.logger.warn(line);
      this.#reason = reason;
    }
  }

  /** Lets an older release take over without waiting for this worker's silence. Call it after the last round. */
  async leave(): Promise<void> {
    if (this.#worker) await this.#register.removeKey(keyOf("worker", this.#worker)).catch(() => {});
  }

  async #announce(): Promise<Notes> {
    const [register, release] = [this.#register, this.#id];
    if (!this.#worker) {
      const taken = new Set((await register.read()).worker.map(({ key }) => key));
      // A worker must write no note that it could not remove.
      await register.removeKey("none");
      const all = Array.from({ length: WORKER_NOTES }, (_, number) => `${release}/${number}`);
      const free = all.filter((name) => !taken.has(keyOf("worker", name)));
      this.#worker = `${free.length ? free[randomInt(free.length)] : all[randomInt(all.length)]}`;
    }
    await register.write([
      newNote("release", release, { release, queues: this.#claims, code: this.#code }),
      newNote("worker", this.#worker, { release, queues: this.worksOn }, true),
    ]);
    return register.read();
  }

  async #apply(notes: Notes): Promise<void> {
    const workers = await this.#living(notes.worker);
    const running = new Set([this.#id, ...workers.map(({ release }) => release)]);
    const claims = new Map(notes.release.map(({ release, queues }) => [release, queues]));
    // Later releases overwrite earlier ones.
    const newest = new Map([...claims].flatMap(([it, queues]) => (running.has(it) ? queues.map((queue) => [queue, it]) : [])));
    const held = this.#held(claims, workers, notes.stored);
    const same = notes.release.filter(({ code }) => code === this.#code).map(({ release }) => release);
    const strangers = workers.filter(({ release }) => !same.includes(release));
    this.#shared = strangers.flatMap(({ queues }) => queues);
    for (const queue of this.#claims) if (newest.get(queue) === this.#id) await this.#settle(queue, notes);
    const byQueue = Map.groupBy(notes.stored, ({ queue }) => queue);
    const due: string[] = [];
    for (const queue of new Set([...this.#claims, ...byQueue.keys()])) {
      const stored = byQueue.get(queue) ?? [];
      const isOwn = newest.get(queue) === this.#id;
      const isStored = stored.length && stored.every(({ release }) => release === this.#id) && !this.#pending.has(queue);
      // A release in another language, or with no queue of this one, may be another program with the same name.
      const isKin = ({ release }: Note) =>
        (!release.includes("-") || release.startsWith(LANGUAGE)) && claims.get(release)?.some((it) => this.#claims.includes(it));
      if (!isOwn) this.missing.forget(queue);
      // A note that stays only for a held subscription must not repeat the takeover.
      const others = stored.filter(({ release }) => release !== this.#id);
      const isKept = ({ id, patterns }: Note) => this.#undone.has(id) && held(queue).some((it) => patterns.includes(it));
      const isDone = others.length && others.every(isKept) && !this.#pending.has(queue);
      if (!isDone && (newest.has(queue) ? isOwn && !isStored : stored.every(isKin))) {
        this.#pending.add(queue);
        due.push(queue);
      } else if (this.#pending.delete(queue)) {
        this.app.logger.info(oneLine(`${queue} keeps the settings and schedules of a newer release that runs`));
      }
    }
    // A task can have moved to a queue that another release has yet to store.
    const isEarly = this.#claims.some((it) => ![this.#id, byQueue.get(it)?.at(-1)?.release].includes(newest.get(it)));
    await this.#takeOver(due, notes, this.#alike(notes.release, running), held, isEarly);
    this.#seen = new Set([...notes.stored, ...notes.setting].map(({ id }) => id));
    for (const id of this.#undone) if (!this.#seen.has(id)) this.#undone.delete(id);
    const needed = new Set([...running, ...notes.stored.map(({ release }) => release)]);
    await this.#register.remove(notes.release.filter(({ release }) => !needed.has(release)).slice(0, -REMEMBERED));
  }

  async #settle(queue: string, notes: Notes): Promise<void> {
    if (!this.#shared.includes(queue)) await this.#orphans.settle(queue, notes.deleted);
  }

  /**
   * For a queue without workers, the subscriptions that newer releases have added to this code's. Where workers are split by queue,
   * such a release may only be restarting. So they stay until the queues of this code's tasks have workers again.
   */
  #held(claims: Map<string, string[]>, workers: Note[], stored: Note[]): Held {
    const served = new Set([...this.worksOn, ...workers.flatMap(({ queues }) => queues)]);
    const isShort = this.app.handled().some(({ queue }) => !served.has(queue));
    const ranks = [...claims.keys()];
    const newer = stored.filter((it) => isShort && ranks.indexOf(it.release) > ranks.indexOf(this.#id));
    const own = subscriptionsOf(this.app);
    // A subscriber that has moved returns at once.
    const moved = own.filter(({ queue, pattern }) =>
      newer.some(
        (it) => !claims.get(it.release)?.includes(`${queue}`) || (it.queue === queue && !it.patterns.includes(`${pattern}`)),
      ),
    );
    return (queue) =>
      patternsIn(newer.filter((it) => it.queue === queue && !served.has(queue))).filter(
        (pattern) => !own.some((it) => it.pattern === pattern && (it.queue === queue || moved.includes(it))),
      );
  }

  /** Adds the releases that declare the same as another running one. Only one of them has a note of each queue. */
  #alike(releases: Note[], running: Set<string>): Set<string> {
    const inUse = releases.filter(({ release }) => running.has(release) && release !== this.#id).map(({ code }) => code);
    return new Set([...running, ...releases.filter(({ code }) => code && inUse.includes(code)).map(({ release }) => release)]);
  }

  async #living(workers: Note[]): Promise<Note[]> {
    const now = Math.max(0, ...workers.map(({ time }) => time));
    // Counted from this worker's last round, so that an outage of the cluster makes no worker look silent.
    const since = this.#last || now;
    this.#last = now;
    const isSilent = ({ time }: Note) => time < since - SILENCE;
    await this.#register.remove(workers.filter(isSilent));
    return workers.filter((note) => !isSilent(note));
  }

  /**
   * Makes the queues as this release declares them, which can be not at all. A task can have moved between two. Its events would be
   * lost if the old one unsubscribed first, and are doubled until it has. So the queues that change are stored last, and undone first.
   */
  async #takeOver(due: string[], notes: Notes, running: Set<string>, held: Held, isEarly: boolean): Promise<void> {
    const othersOf = (queue: string) => notes.stored.filter((it) => it.queue === queue && it.release !== this.#id);
    const listed = (all: Names[]) => `${[...new Set(all.flatMap((it) => [...it.schedules, ...it.patterns]))].sort()}`;
    const changing = due.filter((queue) => listed(othersOf(queue)) !== listed([this.#namesIn(queue)]));
    const order = [...due.filter((queue) => !changing.includes(queue)), ...changing];
    const staying = notes.stored.filter(({ queue }) => !due.includes(queue) && !this.#claims.includes(queue));
    // A subscriber can have moved to one of these.
    const gained = due.flatMap((queue) =>
      this.#namesIn(queue).patterns.filter((it) => !patternsIn(othersOf(queue)).includes(it)),
    );
    for (const queue of order) {
      // The newer release's note stays, so only a note of this one shows it that its queue was undone.
      if (this.#claims.includes(queue) || held(queue).length) await this.#store(queue, notes.setting, staying);
    }
    if (isEarly) return;
    for (const queue of order.reverse()) {
      const own = this.#namesIn(queue).patterns;
      const successors = [...own, ...gained];
      // A running release can still publish to a topic in whose place the queue gains another.
      const before = othersOf(queue).filter((note) => running.has(note.release) && own.some((it) => !note.patterns.includes(it)));
      const renamed = patternsIn(before).filter((lost) => !successors.some((it) => matches(it, lost)));
      // A subscription stays while it is held, its successor is refused, or its old name is in use. So does its note.
      const spared = [...this.missing.patterns, ...held(queue), ...renamed];
      const undone = await this.#undo(queue, othersOf(queue), notes.setting, spared);
      for (const { id } of undone) this.#undone.add(id);
      const over = undone.filter(({ patterns }) => !patterns.some((it) => spared.includes(it)));
      // A worker of another release may be storing at this moment. So its notes stay for one more round.
      await this.#register.remove(over.filter(({ id }) => running.size === 1 || this.#seen.has(id)));
      this.#pending.delete(queue);
      // That can have made room.
      if (undone.length && changing.includes(queue)) await this.missing.retry();
    }
  }

  #namesIn(queue: string): Names {
    return {
      schedules: this.app.schedules.flatMap((it) => (it.queue === queue ? `${it.name}` : [])),
      patterns: subscriptionsOf(this.app).flatMap((it) => (it.queue === queue ? `${it.pattern}` : [])),
    };
  }

  /** Stores what this release declares for the queue. `staying` are the notes of queues that it leaves alone. */
  async #store(queue: string, earlier: Note[], staying: Note[]): Promise<void> {
    const [register, release, own] = [this.#register, this.#id, this.#namesIn(queue)];
    // The notes come first, so that whatever is stored can be undone after a crash.
    await register.write([newNote("stored", `${release}/${queue}`, { queue, release, ...own }, true)]);
    const fresh = register.settingsOf(queue).filter((name) => !earlier.some((it) => it.queue === queue && it.setting === name));
    const noting = (each: Declaration) => ({
      ...each,
      store: () => register.remember(queue, each.kind === "settings" ? fresh : []).then(each.store),
    });
    await this.missing.declare(this.#declarations.filter((it) => it.queue === queue).map(noting));
    const cure = `If that task has moved to ${queue}, its jobs are sent twice: keep the old queue, with app.queue(name, {})`;
    for (const note of staying) {
      const warn = (what: string) =>
        this.app.logger.warn(oneLine(`${note.queue} also has the ${what}, from another release. ${cure}`));
      for (const name of own.schedules) if (note.schedules.includes(name)) warn(`schedule ${name}`);
      for (const pattern of own.patterns) if (note.patterns.includes(pattern)) warn(`subscription ${pattern}`);
    }
  }

  /** Removes what only other releases have declared for the queue. Returns the notes that it has undone. */
  async #undo(queue: string, others: Note[], earlier: Note[], spared: string[]): Promise<Note[]> {
    const [{ app }, register] = [this, this.#register];
    const { schedules, patterns } = this.#namesIn(queue);
    const [settings, noted] = [register.settingsOf(queue), earlier.filter((note) => note.queue === queue)];
    // The release that returns to an unused queue needs its keys, and freed keys never come back.
    const staying = this.#claims.includes(queue) ? settings : KEEP_KEYS;
    const outdated = noted.filter(({ setting }) => !staying.includes(setting));
    const news = others.filter(({ id }) => !this.#undone.has(id));
    const tell = (what: string) =>
      app.logger.info(oneLine(`deleted the ${what} of ${queue}: the app ${app.name} no longer has it`));
    const deleted = new Set(others.flatMap((note) => note.schedules).filter((it) => !schedules.includes(it)));
    try {
      if (deleted.size) await this.#orphans.note(queue, deleted);
      for (const name of deleted) {
        await app.client.call("DeleteSchedule", { queue, name }).catch(ignore("NOT_FOUND"));
        if (news.some((note) => note.schedules.includes(name))) tell(`schedule ${name}`);
      }
      if (deleted.size) await this.#settle(queue, await register.read());
      // A deleted one can have made a new one take a spare key.
      const keyed = app.schedules.filter((it) => it.queue === queue && it.item?.key && deleted.size);
      for (const schedule of keyed) await storeSchedule(app, schedule).catch(ignore("RESOURCE_EXHAUSTED"));
      const lost = patternsIn(others).filter((it) => !patterns.includes(it) && !spared.includes(it));
      const neighbours = lost.length ? await ofOtherApps(app) : [];
      // The events stay: an app without a name can handle them, and it leaves no notes.
      for (const pattern of lost) {
        const other = neighbours.find((it) => it.queue === queue && it.pattern === pattern);
        if (other) app.logger.warn(oneLine(`${queue} stays subscribed to '${pattern}' for the app '${other.name}'`));
        if (other || !(await app.client.call("Unsubscribe", { queue, pattern }).catch(ignore("NOT_FOUND")))?.removed) continue;
        tell(`subscription ${pattern}`);
      }
      for (const note of outdated) await register.restore(note);
    } catch (error) {
      if (!is(error, "PERMISSION_DENIED", "INVALID_ARGUMENT")) throw error;
      app.logger.warn(oneLine(`${queue} can keep old schedules and settings: ${error}`));
    }
    return [...others, ...outdated];
  }
}

function patternsIn(notes: Note[]): string[] {
  return [...new Set(notes.flatMap(({ patterns }) => patterns))];
}
