// What a user of the generated types writes: submits to the server whose URL is given, and checks the answers.
import createClient from "openapi-fetch";
import type { components, paths } from "./schema.js";

declare const process: { argv: string[] };

function check(good: boolean, what: unknown): asserts good {
  if (!good) throw new Error(JSON.stringify(what));
}

const client = createClient<paths>({ baseUrl: process.argv[2] });
const submitted = await client.POST("/v1/runs", { body: { task: "echo", input: { photo: 7 }, wait: "20s" } });
check(submitted.data !== undefined, submitted.error);
const run: components["schemas"]["run"] = submitted.data;
check(run.state === "completed" && JSON.stringify(run.result) === '{"photo":7}', run);
const again = await client.GET("/v1/runs/{run}", { params: { path: { run: run.id } } });
check(again.data?.task === "echo" && again.data.kind === "echo", again);

const answer = await client.POST("/v1/ops/submit", { body: { lane_id: "other" } });
check(answer.data?.Created?.public_state === "waiting", answer);

const policy = { retry_policy: { max_retries: 0 } };
const bound = await client.POST("/v1/ops/submit", { body: { lane_id: "other", policy } });
check(bound.data?.Created?.public_state === "waiting", bound);

// @ts-expect-error: the name of a task is a string
const mistyped = await client.POST("/v1/runs", { body: { task: 7 } });
check(mistyped.error?.code === "invalid_input", mistyped);

const refused = await client.POST("/v1/runs", { body: { input: 7 } });
check(refused.error?.code === "invalid_input", refused);
