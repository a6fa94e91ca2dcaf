import { randomBytes } from "node:crypto";
import type { ReceiveRequest } from "../generated/api.js";
import { CallError } from "./errors.js";

const MOST = 16;

/** The tries of `Receive` that may have got jobs, but no response. The next try has those jobs given back. */
export class Unanswered {
  #ids: bigint[] = [];

  /** Makes one try, with the fields that name it and the earlier ones. */
  async attempt<T>(send: (fields: ReceiveRequest) => Promise<T>): Promise<T> {
    const [tryId, told] = [randomBytes(8).readBigUInt64LE(), this.#ids];
    try {
      const response = await send(told.length ? { tryId, unanswered: told } : { tryId });
      this.#ids = this.#ids.filter((id) => !told.includes(id));
      return response;
    } catch (error) {
      // In an outage, the first tries are those that a replica can have executed.
      if (!(error instanceof CallError && error.outcome === "not_executed")) this.#ids = [...this.#ids, tryId].slice(0, MOST);
      throw error;
    }
  }
}
