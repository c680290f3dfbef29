// `useRun` reads a run's status and stream from this route. Each request needs that run's token.

import { app } from "@/flowfabric";

export const GET = (request: Request): Promise<Response> => app.relay(request);
