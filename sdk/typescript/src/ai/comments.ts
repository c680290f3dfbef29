// Reads a reviewer's comment, which the worker protocol doesn't deliver with the answer.

import { scopes } from "../runtime/scope.js";

type StepPage = { steps?: { name: string; key?: string }[]; details?: { comment?: string }[]; more?: boolean };

/** Call it in a step. Returns an empty string if the answer has no comment. */
export async function readComment(approval: string, signal: AbortSignal): Promise<string> {
  const { host, claim } = scopes.getStore()!.run;
  for (let after = {}; ;) {
    const fields = { execution_id: claim.run, omit: "results", limit: 1000, ...after };
    const { steps = [], details, more } = await host.call<StepPage>("/v1/ops/list_steps", fields, signal);
    const index = steps.findIndex(({ name }) => name === approval);
    if (index >= 0 || !more) return details?.[index]?.comment ?? "";
    after = { after_name: steps.at(-1)!.name, after_key: steps.at(-1)!.key };
  }
}
