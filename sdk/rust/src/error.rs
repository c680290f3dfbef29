//! The server's error codes as `EngineError`.

use std::fmt::Display;
use std::time::Duration;

use ff_core::EngineError;
use ff_core::engine_error::{
    ConflictKind, ContentionKind as Contention, StateKind as State, ValidationKind as Validation,
};
use reqwest::StatusCode;
use serde_json::Value;

use crate::decode;

const BACKEND: &str = "flowfabric";

pub(crate) fn transport(source: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> EngineError {
    EngineError::Transport { backend: BACKEND, source: source.into() }
}

/// An argument of this crate's own that cannot be used.
pub(crate) fn invalid(field: &str, why: impl Display) -> EngineError {
    validation(Validation::InvalidInput, format!("{field}: {why}"))
}

/// An answer that is not what its operation is described to answer.
pub(crate) fn unreadable(why: &dyn Display) -> EngineError {
    validation(Validation::Corruption, format!("invalid response from the server: {why}"))
}

fn validation(kind: Validation, detail: String) -> EngineError {
    EngineError::Validation { kind, detail }
}

/// `{"error","code","detail","context"}` of an answer that is no success.
pub(crate) fn refusal(op: &'static str, status: StatusCode, body: &Value) -> EngineError {
    let Some(code) = body["code"].as_str() else {
        return without_code(op, status, body);
    };
    let context = &body["context"];
    if let Some(entity) = entity(code) {
        return EngineError::NotFound { entity };
    }
    if let Some(kind) = contention(code, context) {
        return EngineError::Contention(kind);
    }
    if let Some(kind) = conflict(code, body) {
        return EngineError::Conflict(kind);
    }
    if let Some(kind) = state(code) {
        return EngineError::State(kind);
    }
    let number = |name: &str| context[name].as_str().and_then(|n| n.parse().ok()).or(context[name].as_u64());
    match code {
        "unavailable" => EngineError::Unavailable { op },
        "timeout" => EngineError::Timeout { op, elapsed: Duration::from_millis(number("elapsed_ms").unwrap_or(0)) },
        "resource_exhausted" => EngineError::ResourceExhausted {
            pool: op,
            max: number("max").unwrap_or(0) as u32,
            retry_after_ms: number("retry_after_ms").map(|ms| ms as u32),
        },
        "transport"
        | "store_busy"
        | "store_full"
        | "store_read_only"
        | "schema_too_new"
        | "no_memory"
        | "invariant_violation" => transport(text(body)),
        _ => validation(kind_of_validation(code), text(body)),
    }
}

/// What the HTTP server says before there is an operation, or what is no ff-server.
fn without_code(op: &'static str, status: StatusCode, body: &Value) -> EngineError {
    match (status, body["error"].as_str()) {
        (_, Some("no such route")) => EngineError::Unavailable { op }, // the server is older than this crate
        (StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN, said) => {
            validation(Validation::Unauthorized, said.unwrap_or("the server rejected the token").to_owned())
        }
        (StatusCode::TOO_MANY_REQUESTS, _) => EngineError::ResourceExhausted { pool: op, max: 0, retry_after_ms: None },
        (StatusCode::PAYLOAD_TOO_LARGE, _) => {
            let limit = body["limit_bytes"].as_u64().map(|bytes| format!(" ({bytes} bytes)")).unwrap_or_default();
            validation(Validation::PayloadTooLarge, format!("payload_too_large: the request exceeds the limit{limit}"))
        }
        (status, Some(said)) if status.is_client_error() => validation(kind_of_validation(said), said.to_owned()),
        (status, said) => transport(format!("HTTP {status}: {}", said.unwrap_or("check the URL and any proxy"))),
    }
}

/// The detail, and the argument it is about.
fn text(body: &Value) -> String {
    let detail = body["detail"].as_str().or(body["error"].as_str()).unwrap_or_default();
    match body["context"]["field"].as_str() {
        Some(field) if !detail.contains(field) => format!("{field}: {detail}"),
        _ => detail.to_owned(),
    }
}

fn entity(code: &str) -> Option<&'static str> {
    Some(match code {
        "execution_not_found" => "execution",
        "flow_not_found" => "flow",
        "attempt_not_found" => "attempt",
        "budget_not_found" => "budget",
        "quota_policy_not_found" => "quota_policy",
        "lane_not_found" => "lane",
        "waitpoint_not_found" => "waitpoint",
        "schedule_not_found" => "schedule",
        _ => return None,
    })
}

fn contention(code: &str, context: &Value) -> Option<Contention> {
    let fact = |name: &str| context[name].as_str().unwrap_or_default().to_owned();
    Some(match code {
        "use_claim_resumed_execution" => Contention::UseClaimResumedExecution,
        "not_a_resumed_execution" => Contention::NotAResumedExecution,
        "execution_not_leaseable" => Contention::ExecutionNotLeaseable,
        "lease_conflict" => Contention::LeaseConflict,
        "invalid_claim_grant" => Contention::InvalidClaimGrant,
        "claim_grant_expired" => Contention::ClaimGrantExpired,
        "retry_exhausted" => Contention::RetryExhausted,
        "execution_not_eligible" => Contention::ExecutionNotEligible,
        "execution_not_in_eligible_set" => Contention::ExecutionNotInEligibleSet,
        "stale_graph_revision" => Contention::StaleGraphRevision,
        "rate_limit_exceeded" => Contention::RateLimitExceeded,
        "execution_not_active" => Contention::ExecutionNotActive {
            terminal_outcome: fact("terminal_outcome"),
            lease_epoch: fact("lease_epoch"),
            lifecycle_phase: fact("lifecycle_phase"),
            attempt_id: fact("attempt_id"),
        },
        _ => return None,
    })
}

fn conflict(code: &str, body: &Value) -> Option<ConflictKind> {
    Some(match code {
        "active_attempt_exists" => ConflictKind::ActiveAttemptExists,
        "waitpoint_already_exists" => ConflictKind::WaitpointAlreadyExists,
        "rotation_conflict" => ConflictKind::RotationConflict(text(body)),
        "execution_already_in_flow" => ConflictKind::ExecutionAlreadyInFlow,
        "self_referencing_edge" => ConflictKind::SelfReferencingEdge,
        "cycle_detected" => ConflictKind::CycleDetected,
        "dependency_already_exists" => {
            ConflictKind::DependencyAlreadyExists { existing: decode::named_edge(&body["context"]["existing"]).ok()? }
        }
        _ => return None,
    })
}

fn state(code: &str) -> Option<State> {
    Some(match code {
        "stale_lease" => State::StaleLease,
        "lease_expired" => State::LeaseExpired,
        "lease_revoked" => State::LeaseRevoked,
        "execution_not_terminal" => State::ExecutionNotTerminal,
        "max_replays_exhausted" => State::MaxReplaysExhausted,
        "flow_already_terminal" => State::FlowAlreadyTerminal,
        "grant_already_exists" => State::GrantAlreadyExists,
        "stream_closed" => State::StreamClosed,
        "stale_owner_cannot_append" => State::StaleOwnerCannotAppend,
        "already_suspended" => State::AlreadySuspended,
        "execution_not_suspended" => State::ExecutionNotSuspended,
        "already_satisfied" => State::AlreadySatisfied,
        "waitpoint_closed" => State::WaitpointClosed,
        "waitpoint_not_pending" => State::WaitpointNotPending,
        "pending_waitpoint_expired" => State::PendingWaitpointExpired,
        "target_not_signalable" => State::TargetNotSignalable,
        "execution_not_in_flow" => State::ExecutionNotInFlow,
        "not_runnable" | "lane_not_accepting" => State::NotRunnable,
        "terminal" => State::Terminal,
        "not_blocked_by_deps" => State::NotBlockedByDeps,
        "deps_not_satisfied" => State::DepsNotSatisfied,
        _ => return None,
    })
}

fn kind_of_validation(code: &str) -> Validation {
    match code {
        "invalid_capabilities" => Validation::InvalidCapabilities,
        "invalid_policy_json" => Validation::InvalidPolicyJson,
        "payload_too_large" => Validation::PayloadTooLarge,
        "invalid_blocking_reason" => Validation::InvalidBlockingReason,
        "invalid_tag_key" => Validation::InvalidTagKey,
        "corruption" => Validation::Corruption,
        "handle_from_other_backend" => Validation::HandleFromOtherBackend,
        "capability_mismatch" => Validation::CapabilityMismatch,
        "retention_limit_exceeded" => Validation::RetentionLimitExceeded,
        "signal_limit_exceeded" => Validation::SignalLimitExceeded,
        "missing_token" | "invalid_token" | "token_expired" | "hmac_secret_not_initialized" | "invalid_secret" => {
            Validation::InvalidToken
        }
        "waitpoint_not_token_bound" => Validation::WaitpointNotTokenBound,
        "invalid_waitpoint_for_execution" => Validation::InvalidWaitpointForExecution,
        "invalid_kid" => Validation::InvalidKid,
        "invalid_secret_hex" => Validation::InvalidSecretHex,
        "invalid_grace_ms" => Validation::InvalidGraceMs,
        "unauthorized" => Validation::Unauthorized,
        "invalid_dependency" => Validation::InvalidDependency,
        _ => Validation::InvalidInput,
    }
}
