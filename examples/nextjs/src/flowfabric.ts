import { App } from "flowfabric";

// `next dev` evaluates this module again after an edit. The cache makes it reuse the app's connections.
const cache = globalThis as { flowfabric?: App };

export const app = (cache.flowfabric ??= new App(process.env.DATABASE_URL!));
