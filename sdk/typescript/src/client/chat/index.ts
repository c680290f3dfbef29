// The entry point `flowfabric/chat`, which connects the AI SDK's `useChat` to runs. It never imports the AI SDK.

export { type ChatRequest, serveChat, type ServeChatOptions } from "./serve.js";
export { allApprovalsAnswered, type ChatTransportOptions, DurableChatTransport } from "./transport.js";
