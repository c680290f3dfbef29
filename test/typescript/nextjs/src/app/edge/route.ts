// The client in the edge runtime, shared by concurrent requests.

import { Client, RunFailed } from "flowfabric/client";

export const runtime = "edge";

let client: Client | undefined;

export async function POST({ signal }: Request): Promise<Response> {
  client ??= new Client(process.env.EDGE_FF_URL!);
  const run = await client.remote("unclaimed").submit({});
  await run.cancel();
  const events = [];
  for await (const event of run.stream({ signal })) events.push(event);
  const ending = await run.result({ signal }).catch((error) => (error instanceof RunFailed ? error.code : `${error}`));
  return Response.json({ isEdge: "EdgeRuntime" in globalThis, events, ending });
}
