// Follows one order to its end. It closes nothing, because an idle client must not keep the process alive.

import { Client } from "flowfabric/client";
import { app, print } from "./shop.js";

const store = process.env.STORE!;
const client = store.startsWith("http:") ? new Client(store) : app;
const run = await client.remote("order").submit(["tea", "coffee"]);
print(run.id);
let events: string[] = [];
for await (const event of run.stream<string>()) {
  events = event.reset ? [] : [...events, event.value];
  if (events.at(-1) === "ready") await run.approve("ship");
}
print(JSON.stringify({ events, result: await run.result() }));
