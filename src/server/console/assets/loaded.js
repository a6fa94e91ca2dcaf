// What a view asks the cluster for once, when it opens. Without a majority that takes long, so the view does not wait for it.

import { failure } from "./dialog.js";
import { empty, reload } from "./parts.js";

/** @typedef {import("./dom.js").Content} Content */

/** A view waits this long, so that it usually appears in one piece. */
const PATIENCE_MS = 400;

/** @template Value */
export class Loaded {
  /** @type {{ value: Value, time: number } | { error: unknown } | undefined} */
  #outcome;
  #started = false;
  #subject = "";
  #redraw;

  /** @param {() => void} redraw */
  constructor(redraw) {
    this.#redraw = redraw;
  }

  /**
   * Starts to load, unless that was done. What failed for lack of a majority is loaded again when there is one.
   * @param {Status} status
   * @param {() => Promise<Value>} load
   * @param {string} subject When this changes, it loads again.
   */
  async ensure(status, load, subject = "") {
    if (subject !== this.#subject) {
      this.#subject = subject;
      this.#outcome = undefined;
      this.#started = false;
    }
    if (!status.serving && !(this.#outcome && "value" in this.#outcome)) {
      this.#outcome = { error: "this replica does not serve" };
      this.#started = false;
      return;
    }
    if (this.#started) return;
    this.#started = true;
    const done = load()
      .then(
        (value) => ({ value, time: status.time_ms }),
        (error) => ({ error }),
      )
      .then((outcome) => {
        if (subject !== this.#subject) return;
        this.#outcome = outcome;
        this.#redraw();
      });
    await Promise.race([done, new Promise((resolve) => setTimeout(resolve, PATIENCE_MS))]);
  }

  /** Nothing while it loads, or if that has failed. */
  get value() {
    return this.#outcome && "value" in this.#outcome ? this.#outcome.value : undefined;
  }

  /**
   * The value as `draw` shows it, or why there is none.
   * @param {(value: Value, time: number) => Content} draw
   */
  show(draw) {
    if (!this.#outcome) return empty("Loading…");
    return "error" in this.#outcome
      ? empty("Cannot be shown: ", failure(this.#outcome.error), ". ", this.#started && reload())
      : draw(this.#outcome.value, this.#outcome.time);
  }
}
