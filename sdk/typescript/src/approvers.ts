// Checks the `approvers` of an approval.
import { BadValue } from "./client/errors.js";

const MAX_APPROVERS = 32;
const MAX_APPROVER_BYTES = 320;

const isApprover = (value: unknown) =>
  typeof value === "string" &&
  /^(user|group|token):[^\p{Cc}\p{Cs}]+$/u.test(value) &&
  new TextEncoder().encode(value).length <= MAX_APPROVER_BYTES;

/** An empty list is an error, because it must not mean that anyone may answer. */
export function checkApprovers(approvers: unknown): void {
  if (!Array.isArray(approvers) || approvers.length < 1 || approvers.length > MAX_APPROVERS) {
    const got = Array.isArray(approvers) ? approvers.length : JSON.stringify(approvers);
    const problem = `expected an array of 1 to ${MAX_APPROVERS} approvers, got ${got}`;
    throw new BadValue("approvers", problem, 'use a value such as ["group:finance"], or omit the option');
  }
  for (const approver of approvers) {
    if (isApprover(approver)) continue;
    const advice = `use user:EMAIL, group:NAME or token:NAME, with at most ${MAX_APPROVER_BYTES} bytes`;
    throw new BadValue("approvers", `invalid approver ${JSON.stringify(String(approver).slice(0, 80))}`, advice);
  }
}
