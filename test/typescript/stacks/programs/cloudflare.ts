// A Cloudflare Worker whose requests share one client.

import { Client } from "flowfabric/client";

let client: Client | undefined;

export default {
  async fetch(request: Request, env: { FF_URL: string; KEY: string }): Promise<Response> {
    client ??= new Client(env.FF_URL, { encryptionKeys: env.KEY ? [["k1", env.KEY]] : [] });
    const run = await client.remote<string, string>("greet").submit(await request.text());
    await run.signal("greeting", "Hello");
    const events: unknown[] = [];
    for await (const event of client.run(run.id, { token: await run.token() }).stream()) {
      if (!event.reset) events.push(event.value);
    }
    return Response.json({ events, result: await run.result() });
  },
};
