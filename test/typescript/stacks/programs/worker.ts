import { app, print } from "./shop.js";

const worker = await app.worker({ grace: "1h" });
await worker.stopped;
await app.close();
print("stopped");
