// A driver of test/connecting/store_urls.py.

import { App } from "flowfabric";

const app = new App(process.argv[2] ?? "");
await app.remote("probe").submit(null);
await app.close();
