// Cancels and retries. The cluster has their rules.

import type { Caller } from "../client/client.js";
import { CallError } from "../client/errors.js";
import type { ChangeFlowRequest, ChangeFlowResponse, LeftDead } from "../generated/api.js";

/** Returns how many jobs have changed, with the descendants. */
export async function changeFlow(client: Caller, request: ChangeFlowRequest): Promise<number> {
  let [changed, unreached] = [0, 0];
  const left = new Map<LeftDead["reason"], string>();
  for (let pageToken: string | undefined; pageToken !== ""; ) {
    const page: ChangeFlowResponse = await client.call("ChangeFlow", { ...request, pageToken });
    pageToken = page.nextPageToken;
    changed += Number(page.jobs + page.descendants);
    unreached += Number(page.unreached);
    for (const { reason, message } of page.leftDead) if (!left.has(reason)) left.set(reason, message);
  }
  if (left.size) {
    const reason = left.has("REASON_KEY_USED") || left.has("REASON_OUTDATED") ? "KEY_USED" : "LEFT_DEAD";
    throw new CallError([...left.values()].join("; "), "FAILED_PRECONDITION", reason, changed ? "unknown" : "executed");
  }
  if (!unreached) return changed;
  const message = `${unreached} descendants of the job in ${request.queue} are beyond the caller's permissions`;
  throw new CallError(message, "PERMISSION_DENIED", "RIGHT_MISSING", "unknown");
}
