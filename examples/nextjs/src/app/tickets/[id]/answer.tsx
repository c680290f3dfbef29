"use client";

import type { RunStatus } from "flowfabric/client";
import { useRun } from "flowfabric/react";
import { useRouter } from "next/navigation";
import { useEffect } from "react";
import { createRunToken } from "@/app/actions";
import { AnswerTicket } from "@/contracts";

const LABELS: Partial<Record<RunStatus, string>> = {
  queued: "Waiting for a worker",
  running: "Writing",
  retrying: "Retrying",
  awaiting_approval: "Needs approval",
  completed: "Answered",
  failed: "Failed",
  cancelled: "Cancelled",
};

export function LiveAnswer({ ticketId, runId }: { ticketId: string; runId: string }) {
  // If the worker dies during a model call, the call runs again and the hook drops its partial text.
  const { status, events, error } = useRun(AnswerTicket, runId, {
    url: "/api/flowfabric",
    token: () => createRunToken(ticketId),
  });

  // The server renders the open approvals, the order and the saved answer.
  const router = useRouter();
  const hasPaused = status === "awaiting_approval" || status === "completed";
  useEffect(() => {
    if (hasPaused) router.refresh();
  }, [hasPaused, status, events.length, router]);

  // Each model call is a step with its own key, and becomes a paragraph.
  const paragraphs = new Map<string | undefined, string>();
  for (const { key, value } of events) paragraphs.set(key, (paragraphs.get(key) ?? "") + value);

  return (
    <>
      <Answer status={status} paragraphs={[...paragraphs.values()]} />
      {error && <p role="alert">Live updates have stopped: {error.message}</p>}
    </>
  );
}

export function Answer({ status, paragraphs }: { status?: RunStatus; paragraphs: string[] }) {
  return (
    <>
      <h2>
        Agent
        <span role="status" className={`badge ${status}`}>
          {status ? (LABELS[status] ?? status) : "Connecting"}
        </span>
      </h2>
      <div role="log" className={`answer ${status}`}>
        {paragraphs.map((text, index) => (
          <p key={index}>{text}</p>
        ))}
      </div>
    </>
  );
}
