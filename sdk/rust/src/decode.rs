//! Converts server responses to the types of `ff_core`.
//!
//! The generic route represents an absent value as 0, "none" or a missing field, and bytes as base64. The trait's types
//! use `None`, empty strings and arrays instead.

use std::collections::{BTreeMap, HashMap};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ff_core::EngineError;
use ff_core::backend::{BackendTag, Handle, HandleOpaque, PatchKind, ResumeSignal, SummaryDocument, WaitpointHmac};
use ff_core::contracts::*;
use ff_core::engine_error::ValidationKind;
use ff_core::types::{FlowId, LeaseId, TimestampMs};
use reqwest::StatusCode;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use uuid::Uuid;

use crate::error::unreadable;

type Result<T> = std::result::Result<T, EngineError>;

/// A field that is not an `Option` in the trait. The server omits empty strings.
pub(crate) fn get<T: DeserializeOwned>(from: &Value, name: &str) -> Result<T> {
    let value = from.get(name).cloned().unwrap_or_else(|| json!(""));
    serde_json::from_value(value).map_err(|e| unreadable(&format!("{name}: {e}")))
}

/// An optional field, which is absent, null or "" if it has no value.
pub(crate) fn maybe<T: DeserializeOwned>(from: &Value, name: &str) -> Result<Option<T>> {
    match &from[name] {
        Value::Null => Ok(None),
        Value::String(text) if text.is_empty() => Ok(None),
        _ => get(from, name).map(Some),
    }
}

/// An enumerated value, which is "none" if unset.
pub(crate) fn word(from: &Value, name: &str) -> Result<Option<String>> {
    Ok(maybe(from, name)?.filter(|word| word != "none"))
}

/// A record that `serde` deserializes as a whole, after its omitted strings are restored.
fn record<T: DeserializeOwned>(mut from: Value, texts: &[&str]) -> Result<T> {
    for name in texts {
        from[name] = get(&from, name)?;
    }
    serde_json::from_value(from).map_err(|e| unreadable(&e))
}

/// A timestamp, which is 0 if unset.
pub(crate) fn time(from: &Value, name: &str) -> Option<TimestampMs> {
    from[name].as_i64().filter(|ms| *ms != 0).map(TimestampMs)
}

pub(crate) fn octets(from: &Value, name: &str) -> Result<Vec<u8>> {
    let text = from[name].as_str().unwrap_or_default();
    STANDARD.decode(text).map_err(|e| unreadable(&format!("{name}: {e}")))
}

pub(crate) fn list<T>(from: &Value, name: &str, item: impl Fn(&Value) -> Result<T>) -> Result<Vec<T>> {
    from[name].as_array().into_iter().flatten().map(item).collect()
}

/// The trait has no tag for in-memory stores, so their handles use the tag of a file store until `args::handle`.
pub(crate) fn handle(from: &Value) -> Result<Handle> {
    let backend = if from["backend"] == "Memory" { BackendTag::Sqlite } else { get(from, "backend")? };
    Ok(Handle::new(backend, get(from, "kind")?, HandleOpaque::new(octets(from, "opaque")?.into())))
}

/// A claim response, with its handle in the format that `serde` expects.
pub(crate) fn claimed<T: DeserializeOwned>(from: &Value) -> Result<T> {
    let mut claimed = from.clone();
    claimed["handle"] = json!(handle(&claimed["handle"])?);
    serde_json::from_value(claimed).map_err(|e| unreadable(&e))
}

// ---- executions ----

pub(crate) fn execution(from: &Value) -> Result<ExecutionSnapshot> {
    let index = get(from, "current_attempt_index")?;
    let attempt = maybe(from, "current_attempt_id")?.map(|id| AttemptSummary::new(id, index));
    let lease = if from["leased"] == true { Some(lease(from)?) } else { None };
    Ok(ExecutionSnapshot::new(
        get(from, "execution_id")?,
        maybe(from, "flow_id")?,
        get(from, "lane_id")?,
        get(from, "namespace")?,
        get(from, "public_state")?,
        word(from, "blocking_reason")?,
        maybe(from, "blocking_detail")?,
        attempt,
        lease,
        maybe(from, "current_waitpoint_id")?,
        get(from, "created_at")?,
        get(from, "last_mutation_at")?,
        get(from, "total_attempt_count")?,
        get(from, "tags")?,
    ))
}

fn lease(from: &Value) -> Result<LeaseSummary> {
    let mut lease = LeaseSummary::new(
        get(from, "current_lease_epoch")?,
        get(from, "worker_instance_id")?,
        get(from, "lease_expires_at")?,
    )
    .with_attempt_index(get(from, "current_attempt_index")?);
    if let Some(id) = maybe(from, "lease_id")? {
        lease = lease.with_lease_id(id); // who may only read is not told
    }
    if let Some(at) = time(from, "lease_last_renewed_at") {
        lease = lease.with_last_heartbeat_at(at);
    }
    Ok(lease)
}

/// The flat record, with its state vector gathered in a struct of its own.
pub(crate) fn info(mut from: Value) -> Result<ExecutionInfo> {
    if from["eligibility_state"] == "eligible_in_turn" {
        from["eligibility_state"] = json!("eligible_now"); // the trait knows neither limits nor shares
    }
    from["state_vector"] = from.clone();
    record(from, &["namespace", "execution_kind", "blocking_detail"])
}

pub(crate) fn context(from: &Value) -> Result<ExecutionContext> {
    Ok(ExecutionContext::new(octets(from, "input_payload")?, get(from, "execution_kind")?, get(from, "tags")?))
}

// ---- streams and signals ----

/// The trait's type stores a frame's fields as strings in one map.
pub(crate) fn frame(from: &Value) -> Result<StreamFrame> {
    let mut fields = BTreeMap::new();
    for (name, value) in from.as_object().into_iter().flatten() {
        let text = match value {
            Value::String(text) => text.clone(),
            Value::Number(number) => number.to_string(),
            _ => continue,
        };
        let absent = text.is_empty() || (text == "0" && name != "ts");
        if name != "id" && (!absent || name == "payload") {
            fields.insert(name.clone(), text);
        }
    }
    Ok(StreamFrame { id: get(from, "id")?, fields })
}

pub(crate) fn frames(from: &Value) -> Result<StreamFrames> {
    Ok(StreamFrames {
        frames: list(from, "frames", frame)?,
        closed_at: time(from, "closed_at"),
        closed_reason: maybe(from, "closed_reason")?,
    })
}

pub(crate) fn summary(from: &Value) -> Result<SummaryDocument> {
    Ok(SummaryDocument::new(
        octets(from, "document_json")?,
        get(from, "version")?,
        PatchKind::JsonMergePatch,
        get(from, "last_updated_ms")?,
        get(from, "first_applied_ms")?,
    ))
}

pub(crate) fn signal(from: &Value) -> Result<ResumeSignal> {
    let text = |name: &str| from[name].as_str().unwrap_or_default().to_owned();
    Ok(ResumeSignal {
        signal_id: get(from, "signal_id")?,
        signal_name: text("signal_name"),
        signal_category: text("signal_category"),
        source_type: text("source_type"),
        source_identity: text("source_identity"),
        correlation_id: text("correlation_id"),
        accepted_at: get(from, "accepted_at")?,
        payload: if from["payload"].is_null() { None } else { Some(octets(from, "payload")?) },
    })
}

pub(crate) fn suspension(from: &Value) -> Result<SuspendOutcomeDetails> {
    let token = |of: &Value| get::<String>(of, "waitpoint_token").map(WaitpointHmac::new);
    let others = list(from, "additional_waitpoints", |w| {
        Ok(AdditionalWaitpointBinding::new(get(w, "waitpoint_id")?, get(w, "waitpoint_key")?, token(w)?))
    })?;
    let primary = SuspendOutcomeDetails::new(
        get(from, "suspension_id")?,
        get(from, "waitpoint_id")?,
        get(from, "waitpoint_key")?,
        token(from)?,
    );
    Ok(primary.with_additional_waitpoints(others))
}

pub(crate) fn waitpoint(from: &Value) -> Result<PendingWaitpointInfo> {
    let mut waitpoint = from.clone();
    for name in ["activated_at", "expires_at"] {
        waitpoint[name] = json!(time(from, name));
    }
    record(waitpoint, &["waitpoint_key", "token_kid", "token_fingerprint"])
}

pub(crate) fn suspended(from: &Value) -> Result<SuspendedExecutionEntry> {
    Ok(SuspendedExecutionEntry::new(get(from, "execution_id")?, get(from, "suspended_at_ms")?, get(from, "reason")?))
}

// ---- flows ----

pub(crate) fn flow(from: &Value) -> Result<FlowSnapshot> {
    Ok(FlowSnapshot::new(
        get(from, "flow_id")?,
        get(from, "flow_kind")?,
        get(from, "namespace")?,
        get(from, "public_flow_state")?,
        get(from, "graph_revision")?,
        get(from, "node_count")?,
        get(from, "edge_count")?,
        get(from, "created_at")?,
        get(from, "last_mutation_at")?,
        time(from, "cancelled_at"),
        maybe(from, "cancel_reason")?,
        word(from, "cancellation_policy")?,
        get(from, "tags")?,
        list(from, "edge_groups", edge_group)?,
    ))
}

fn edge_group(from: &Value) -> Result<EdgeGroupSnapshot> {
    let policy = json!({ "kind": from["policy"], "k": from["k"], "on_satisfied": from["on_satisfied"] });
    Ok(EdgeGroupSnapshot::new(
        get(from, "downstream_execution_id")?,
        serde_json::from_value(policy).map_err(|e| unreadable(&e))?,
        get(from, "total_deps")?,
        get(from, "satisfied_count")?,
        get(from, "failed_count")?,
        get(from, "skipped_count")?,
        get(from, "running_count")?,
        get(from, "group_state")?,
    ))
}

pub(crate) fn flow_summary(from: &Value) -> Result<FlowSummary> {
    let status = match from["status"].as_str().unwrap_or_default() {
        "active" => FlowStatus::Active,
        ended => FlowStatus::from_public_flow_state(ended),
    };
    Ok(FlowSummary::new(get(from, "flow_id")?, get(from, "created_at")?, status))
}

pub(crate) fn edge(from: &Value) -> Result<EdgeSnapshot> {
    Ok(EdgeSnapshot::new(
        get(from, "edge_id")?,
        get(from, "flow_id")?,
        get(from, "upstream_execution_id")?,
        get(from, "downstream_execution_id")?,
        get(from, "dependency_kind")?,
        get(from, "satisfaction_condition")?,
        maybe(from, "data_passing_ref")?,
        get(from, "edge_state")?,
        get(from, "created_at")?,
        get(from, "created_by")?,
    ))
}

/// The edge that an error names, without the additional fields of `describe_edge`.
pub(crate) fn named_edge(from: &Value) -> Result<EdgeSnapshot> {
    Ok(EdgeSnapshot::new(
        get(from, "edge_id")?,
        FlowId::from_uuid(Uuid::nil()),
        get(from, "upstream_execution_id")?,
        get(from, "downstream_execution_id")?,
        String::new(),
        String::new(),
        None,
        get(from, "edge_state")?,
        TimestampMs(0),
        String::new(),
    ))
}

/// IDs that the server lists as records and the trait lists as strings.
pub(crate) fn members(from: &Value, name: &str) -> Result<Vec<String>> {
    list(from, name, |m| get(m, "execution_id"))
}

// ---- budgets ----

pub(crate) fn budget(from: &Value) -> Result<BudgetStatus> {
    let amounts = |list: &str, amount: &str| -> HashMap<String, u64> {
        let entries = from[list].as_array().into_iter().flatten();
        entries
            .filter_map(|e| {
                Some((e["dimension"].as_str()?.to_owned(), e[amount].as_u64().filter(|n| *n > 0 || list == "usage")?))
            })
            .collect()
    };
    let when = |name: &str| time(from, name).map(|at| at.to_string());
    Ok(BudgetStatus {
        budget_id: get(from, "budget_id")?,
        scope_type: get(from, "scope_type")?,
        scope_id: get(from, "scope_id")?,
        enforcement_mode: get(from, "enforcement_mode")?,
        usage: amounts("usage", "amount"),
        hard_limits: amounts("limits", "hard_limit"),
        soft_limits: amounts("limits", "soft_limit"),
        breach_count: get(from, "breach_count")?,
        soft_breach_count: get(from, "soft_breach_count")?,
        last_breach_at: when("last_breach_at"),
        last_breach_dim: maybe(from, "last_breach_dim")?,
        next_reset_at: when("next_reset_at"),
        created_at: when("created_at"),
    })
}

/// The outcome of charging a budget.
pub(crate) fn usage(outcome: &str, from: &Value) -> Result<ReportUsageResult> {
    Ok(match outcome {
        "SoftBreach" => ReportUsageResult::SoftBreach {
            dimension: get(from, "dimension")?,
            current_usage: get(from, "current_usage")?,
            soft_limit: get(from, "soft_limit")?,
        },
        "HardBreach" => ReportUsageResult::HardBreach {
            dimension: get(from, "dimension")?,
            current_usage: get(from, "current_usage")?,
            hard_limit: get(from, "hard_limit")?,
        },
        "AlreadyApplied" => ReportUsageResult::AlreadyApplied,
        "" | "Ok" => ReportUsageResult::Ok,
        other => return Err(unreadable(&other)),
    })
}

// ---- workers and secrets ----

pub(crate) fn worker(from: &Value) -> Result<WorkerInfo> {
    Ok(WorkerInfo::new(
        get(from, "worker_id")?,
        get(from, "worker_instance_id")?,
        get(from, "namespace")?,
        get(from, "lanes")?,
        get(from, "capabilities")?,
        get(from, "last_heartbeat_ms")?,
        get(from, "liveness_ttl_ms")?,
        get(from, "registered_at_ms")?,
    ))
}

pub(crate) fn expired_lease(from: &Value) -> Result<ExpiredLeaseInfo> {
    Ok(ExpiredLeaseInfo::new(
        get(from, "execution_id")?,
        maybe(from, "lease_id")?.unwrap_or(LeaseId::from_uuid(Uuid::nil())), // the scope `read` is not told
        get(from, "lease_epoch")?,
        get(from, "worker_instance_id")?,
        get(from, "expires_at_ms")?,
        get(from, "attempt_index")?,
    ))
}

pub(crate) fn rotation(from: &Value) -> Result<RotateWaitpointHmacSecretAllEntry> {
    let result = match from["outcome"].as_str() {
        Some("rotated") => Ok(RotateWaitpointHmacSecretOutcome::Rotated {
            previous_kid: maybe(from, "previous_kid")?,
            new_kid: get(from, "new_kid")?,
            gc_count: get(from, "gc_count")?,
        }),
        Some("noop") => Ok(RotateWaitpointHmacSecretOutcome::Noop { kid: get(from, "new_kid")? }),
        _ if from["error"].is_object() => {
            Err(crate::error::refusal("rotate_waitpoint_hmac_secret_all", StatusCode::OK, &from["error"]))
        }
        other => Err(EngineError::Validation { kind: ValidationKind::Corruption, detail: format!("{other:?}") }),
    };
    Ok(RotateWaitpointHmacSecretAllEntry::new(get(from, "partition")?, result))
}
