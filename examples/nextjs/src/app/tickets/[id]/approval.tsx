import { answerApproval } from "@/app/actions";

export function Approval({ ticketId, name, question }: { ticketId: string; name: string; question: string }) {
  return (
    <form className="approval" aria-label="Approval">
      <strong>{question}</strong>
      <button formAction={answerApproval.bind(null, ticketId, name, false)}>Reject</button>
      <button formAction={answerApproval.bind(null, ticketId, name, true)} className="primary">
        Approve
      </button>
    </form>
  );
}
