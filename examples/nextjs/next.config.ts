import type { NextConfig } from "next";

export default {
  output: "standalone",
  // The SDK starts the FlowFabric server as a program, which Next.js can't find by following imports.
  outputFileTracingIncludes: { "/*": ["./node_modules/@flowfabric/*/*"] },
  // By default, Next.js writes an AGENTS.md and checks online for upgrades.
  agentRules: false,
  experimental: { agentUpgrade: false },
} satisfies NextConfig;
