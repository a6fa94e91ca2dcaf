// A flow as a tree. A branch is loaded when it opens, and shows a few jobs of each state. Links lead to the others.

import { stateOf } from "./api.js";
import { preview } from "./body.js";
import { failure } from "./dialog.js";
import { h } from "./dom.js";
import { listHolders, loadBranch } from "./flow-search.js";
import { count } from "./format.js";
import { stateText } from "./item-table.js";
import { itemLink, queueLink } from "./parts.js";
import { children, childrenOf, progress, waitsForChildren } from "./progress.js";
import { link } from "./route.js";
import { line } from "./text.js";

/** @typedef {import("./dom.js").Content} Content */
/** @typedef {import("./flow-search.js").Branch} Branch */

/** So many levels open by themselves, along the first dead parent and the first waiting one. */
const LEVELS = 3;

/** The branches that the user has opened or closed. An action or Reload makes a new tree, which keeps them so. */
const chosen = /** @type {Map<string, boolean>} */ (new Map());
addEventListener("hashchange", () => chosen.clear());

/** A job as the filter `parent` names it. @type {(queue: string, item: Item) => string} */
const nameOf = (queue, { id }) => `${queue}/${id}`;

export class FlowTree {
  /** The open branches. One that is loading has neither field. @type {Map<string, { branch?: Branch, error?: unknown }>} */
  #open = new Map();
  /** @type {Promise<Settings[]> | undefined} */
  #holders;
  #view = location.hash;
  #loaded = false;
  #redraw;

  /** @param {() => void} redraw */
  constructor(redraw) {
    this.#redraw = redraw;
  }

  /**
   * @param {string} queue
   * @param {Item} root
   */
  async load(queue, root) {
    await this.#expand(queue, root, LEVELS);
    this.#loaded = true;
    this.#redraw();
  }

  /**
   * Loads a job's children, and opens the way to what has failed or still runs. A failure shows in the tree.
   * @param {string} queue
   * @param {Item} item
   * @param {number} levels how many more open by themselves
   */
  async #expand(queue, item, levels) {
    if (childrenOf(item).stored === 0 || location.hash !== this.#view) return;
    /** @type {{ branch?: Branch, error?: unknown }} */
    const node = {};
    this.#open.set(nameOf(queue, item), node);
    try {
      this.#holders ??= listHolders();
      node.branch = await loadBranch(queue, item, await this.#holders);
    } catch (error) {
      this.#holders = undefined;
      node.error = error;
    }
    this.#redraw();
    const shares = node.branch?.shares ?? [];
    const parents = shares.flatMap(({ items }) => items).filter((child) => childrenOf(child).stored > 0);
    const telling = levels > 0 ? [parents.find((child) => stateOf(child) === "dead"), parents.find(waitsForChildren)] : [];
    for (const share of shares) {
      for (const child of share.items) {
        if (chosen.get(nameOf(share.queue, child)) ?? telling.includes(child)) await this.#expand(share.queue, child, levels - 1);
      }
    }
  }

  /**
   * Whether a job below can be in one of these states, as far as the open branches tell. It is false during the first load,
   * so that no button comes and goes.
   * @param {State[]} states
   */
  mayHave(states) {
    /** @param {import("./flow-search.js").Share} share */
    const isClear = ({ queue, state, items, parents }) =>
      !states.includes(state) && items.filter((child) => isKnownParent(queue, child)).length >= parents;
    /** @type {(queue: string, child: Item) => boolean} */
    const isKnownParent = (queue, child) =>
      childrenOf(child).all > 0 && (childrenOf(child).stored === 0 || this.#open.has(nameOf(queue, child)));
    const clear = [...this.#open.values()].every(({ branch }) => branch?.missing === 0 && branch.shares.every(isClear));
    return this.#loaded && !(clear && this.#open.size > 0);
  }

  /** The queues in which the open branches have ready jobs. */
  readyIn() {
    const queues = [...this.#open.values()].flatMap(({ branch }) => branch?.shares.flatMap(({ status }) => status ?? []) ?? []);
    return [...new Map(queues.map((queue) => [queue.name, queue])).values()];
  }

  /**
   * A job, with its branch if that is open.
   * @param {string} queue
   * @param {Item} item
   * @returns {Content}
   */
  draw(queue, item) {
    const name = nameOf(queue, item);
    const node = this.#open.get(name);
    const toggle = () => {
      chosen.set(name, !node);
      if (node) this.#open.delete(name);
      else void this.#expand(queue, item, 0);
      this.#redraw();
    };
    const label = `Children of job ${item.id}`;
    const row = h(
      "div.job",
      {},
      childrenOf(item).stored > 0 && h("button.quiet", { "aria-label": label, "aria-expanded": String(!!node), onclick: toggle }),
      h(
        "div",
        {},
        h(
          "span",
          {},
          item.task && [line(item.task, 100), " "],
          h("span.soft", {}, "job ", itemLink(queue, item.id), " of ", queueLink(queue)),
        ),
        h("div.cause.mono", {}, item.lastError ? line(item.lastError) : !item.bodyLost && preview(item.body ?? "")),
      ),
      h("span", {}, stateText(queue, item)),
      progress(item),
    );
    const pending = node?.error ? ["Cannot be shown: ", failure(node.error), "."] : "Loading…";
    return h("li", { key: name }, row, node && h("ul", {}, node.branch ? this.#rows(name, node.branch) : remark(pending)));
  }

  /**
   * @param {string} parent
   * @param {Branch} branch
   */
  #rows(parent, { shares, missing, cut }) {
    const rows = shares.map(({ queue, state, items, count: all, more }) => {
      const rest = [more && "over ", `${count(all - items.length)} more ${state} in `, line(queue)];
      return [
        items.map((child) => this.draw(queue, child)),
        all > items.length && remark(h("a", { href: link("queues", queue, { parent, state }) }, rest)),
      ];
    });
    const why = cut ? "beyond the limit of this search" : "in queues that you cannot read, or changed during the search";
    if (missing > 0) return [rows, remark(`Not shown: ${children(missing)} ${why}.`)];
    return rows.length > 0 ? rows : remark("Its children have ended meanwhile.");
  }
}

/** @param {Content} content */
function remark(content) {
  return h("li.remark", {}, content);
}
