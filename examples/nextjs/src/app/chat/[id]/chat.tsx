"use client";

import { useChat } from "@ai-sdk/react";
import { type ChatAddToolApproveResponseFunction, getToolName, isToolUIPart, type UIMessage } from "ai";
import { allApprovalsAnswered, DurableChatTransport } from "flowfabric/chat";
import { useRouter } from "next/navigation";
import { useState } from "react";

const OUTCOMES: Record<string, string> = {
  "output-available": "done",
  "output-error": "not done",
  "output-denied": "not done",
};

export function Chat({ id, savedMessages }: { id: string; savedMessages: UIMessage[] }) {
  const router = useRouter();
  const [saved] = useState(savedMessages); // a refresh of the page must not change `resume`
  const { messages, sendMessage, addToolApprovalResponse, status, error } = useChat({
    id,
    messages: saved,
    transport: new DurableChatTransport({ api: `/api/chat/${id}` }),
    resume: saved.at(-1)?.role === "user" || "toolCallId" in (saved.at(-1)?.parts.at(-1) ?? {}),
    sendAutomaticallyWhen: allApprovalsAnswered,
    onFinish: () => router.refresh(), // shows a refund beside the chat
  });
  const isBusy = status === "submitted" || status === "streaming";

  return (
    <>
      <div role="log" className="chat">
        {messages.map((message) => (
          <div key={message.id} className={message.role === "user" ? "question" : "answer"}>
            {message.parts.map((part, index) => (
              <Part key={index} part={part} answer={addToolApprovalResponse} />
            ))}
          </div>
        ))}
      </div>
      {error && <p role="alert">{error.message}</p>}
      <form action={(form) => void sendMessage({ text: String(form.get("message")) })}>
        <label>
          Message
          <textarea name="message" required maxLength={2000} placeholder="It arrived broken. Can I get a refund?" />
        </label>
        <button className="primary" disabled={isBusy}>
          Send
        </button>
        <button type="button" disabled={!isBusy} onClick={() => fetch(`/api/chat/${id}`, { method: "DELETE" })}>
          Stop
        </button>
      </form>
    </>
  );
}

function Part({ part, answer }: { part: UIMessage["parts"][number]; answer: ChatAddToolApproveResponseFunction }) {
  if (part.type === "text") return <p>{part.text}</p>;
  if (!isToolUIPart(part)) return null;
  if (part.state !== "approval-requested") {
    const wasInterrupted = part.errorText?.includes("interrupted");
    return (
      <small className="muted">
        {getToolName(part)}: {wasInterrupted ? "outcome unknown" : (OUTCOMES[part.state] ?? "running")}
      </small>
    );
  }
  const { id, requestReason } = part.approval;
  return (
    <div className="approval">
      <strong>{requestReason}</strong>
      <button onClick={() => answer({ id, approved: false })}>Reject</button>
      <button onClick={() => answer({ id, approved: true })} className="primary">
        Approve
      </button>
    </div>
  );
}
