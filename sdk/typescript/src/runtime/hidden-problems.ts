import { CancelRequested } from "../client/errors.js";

/** A problem without an error may be harmless. With an error, the warning explains why the run fails. */
export type HiddenProblem = { error: unknown; warning?: string } | { warning: string };

/** The problems that a library, such as an agent framework, has kept from the handler. Each has a key of its own. */
export class HiddenProblems extends Map<unknown, HiddenProblem> {
  /** Call it when the request is thrown again, because the handler then gets its chance to decline. */
  forgetCancellation(): void {
    for (const [key, problem] of this) {
      if ("error" in problem && problem.error instanceof CancelRequested) this.delete(key);
    }
  }

  /** Call it before the run completes or continues as new. Throws the first error. */
  report(warn: (text: string) => void): void {
    const problems = [...this.values()];
    this.clear();
    for (const { warning } of problems) if (warning) warn(warning);
    for (const problem of problems) if ("error" in problem) throw problem.error;
  }
}
