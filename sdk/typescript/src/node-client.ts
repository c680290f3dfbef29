// The entry point flowfabric/client under Node. Loading server.ts makes a `Client` honor FF_TLS_CA and HTTPS_PROXY.

import "./server.js";

export * from "./client/index.js";
