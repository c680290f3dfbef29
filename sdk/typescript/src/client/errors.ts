/** A failure as the server stores it. `original` has neither a stack trace nor the `StepFailed`s that wrap it. */
export type StoredError = { type?: string; message?: string; details?: unknown; original?: StoredError };

/** The base class of every error that the SDK throws. */
export class FlowFabricError extends Error {
  /** A stable identifier, such as `invalid_input` or `execution_not_found`. */
  readonly code: string;
  /** The option, value or step that the error is about, or an empty string. */
  readonly field: string;
  /** What to do about the error, or an empty string. The message ends with it. */
  readonly advice: string;

  /** @internal */
  constructor(problem: string, about: { code: string; field?: string; advice?: string; cause?: unknown }) {
    const { code, field = "", advice = "", cause } = about;
    const sentence = advice && `. ${advice.charAt(0).toUpperCase()}${advice.slice(1)}.`;
    super(problem + sentence, cause === undefined ? undefined : { cause });
    this.code = code;
    this.field = field;
    this.advice = advice;
  }
}

/** An option or a value is invalid. For a value, `field` is its path, such as `input.items[2].price`. */
export class BadValue extends FlowFabricError {
  /** @internal */
  constructor(field: string, problem: string, advice: string, code = "bad_value") {
    super(`${field}: ${problem}`, { code, field, advice });
  }
}

/** A value is encrypted with a key that the app does not have, or is damaged. `code` is `decryption_failed`. */
export class DecryptionFailed extends FlowFabricError {
  /** The ID of the key that the app lacks. Undefined if the value is damaged. */
  readonly missingKey?: string;

  /** @internal */
  constructor(field: string, problem: string, advice: string, missingKey?: string) {
    super(`cannot decrypt the ${field}: ${problem}`, { code: "decryption_failed", field, advice });
    this.missingKey = missingKey;
  }
}

/** The server was unreachable for 30 seconds, or its certificate is not trusted. The request may have taken effect. */
export class ServerAway extends FlowFabricError {}

/** A wait, a step or a call of `run.result` exceeded its timeout. */
export class TimeoutError extends FlowFabricError {}

/** The run was asked to clean up and stop. Rethrow this error to finish the run as cancelled. */
export class CancelRequested extends FlowFabricError {}

/** A charge took the run over its task's budget. The charge is recorded. `field` is the unit. */
export class BudgetExceeded extends FlowFabricError {}

/**
 * The run `runId` holds the key. Either the submission has `onConflict: "reject"`, or that run was cancelled and has
 * another input.
 */
export class DuplicateRun extends FlowFabricError {
  readonly runId: string = "";
}

/** No run has this ID, or the run was deleted after its retention period. `code` is `execution_not_found`. */
export class RunNotFound extends FlowFabricError {}

/** `run.approve` or `run.reject` came after another answer or after the timeout. `code` is `waitpoint_closed`. */
export class AlreadyAnswered extends FlowFabricError {}

/** The task rejected a request, or the request's value did not fit its schema. `message` is the reason. */
export class RequestRejected extends FlowFabricError {}

/** The run finished or restarted without replying to a request. `code` is `request_unanswered`. */
export class RequestUnanswered extends FlowFabricError {}

/** The base class of `StepFailed` and `RunFailed`. `message` is that of the original error. */
export class Failure extends FlowFabricError {
  /** The class name of the original error. */
  readonly errorType: string;
  /** The `details` of a `NonRetryable`, or from `annotateFailure`. */
  readonly details: unknown;

  /** @internal */
  constructor(error: StoredError = {}, about: { code: string; field?: string; cause?: unknown }) {
    const { type = "", message = "" } = error.original ?? error;
    super(message, about);
    this.errorType = type;
    this.details = error.details;
  }
}

/** A step has no retries left, or a child run did not complete. `field` is the step's name. */
export class StepFailed extends Failure {}

/** @internal A parent's fallback for a failed child also applies to a child's result that can't be read. */
export function markAsStepFailure(error: BadValue): BadValue {
  for (const name of ["Failure", "StepFailed"]) {
    Object.defineProperty(error, Symbol.for(`flowfabric.${name}`), { value: true });
  }
  return Object.assign(error, { errorType: "BadValue" });
}

/** A run did not complete. `code` is `run_failed`, `run_cancelled` or `run_expired`. */
export class RunFailed extends Failure {
  readonly runId: string = "";
}

/**
 * Names the classes, because a minifier renames them. It also makes `instanceof` accept the errors of another copy of
 * the SDK, which a bundled library may contain.
 */
export function nameErrors(classes: Record<string, { prototype: Error }>): void {
  for (const [name, kind] of Object.entries(classes)) {
    const brand = Symbol.for(`flowfabric.${name}`);
    kind.prototype.name = name;
    Object.defineProperty(kind.prototype, brand, { value: true });
    Object.defineProperty(kind, Symbol.hasInstance, {
      value(this: object, value: unknown): boolean {
        return this === kind ? brand in Object(value) : Function.prototype[Symbol.hasInstance].call(this, value);
      },
    });
  }
}

nameErrors({ FlowFabricError, BadValue, ServerAway, TimeoutError, DuplicateRun, RunNotFound, AlreadyAnswered });
nameErrors({ Failure, RunFailed, CancelRequested, BudgetExceeded, StepFailed, RequestRejected, RequestUnanswered });
nameErrors({ DecryptionFailed });

export const hasCode = (error: unknown, code: string) => error instanceof FlowFabricError && error.code === code;
