//! Encodes arguments in the server's format.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ff_core::backend::{ScannerFilter, WaitpointBinding};
use ff_core::contracts::SuspendArgs;
use ff_core::partition::{Partition, PartitionKey};
use serde::Serialize;
use serde_json::{Value, json};

/// The arguments as `serde` serializes them, plus the fields that have another name or format on the server.
pub(crate) fn with(args: impl Serialize, other: Value) -> Value {
    let mut all = json!(args);
    for (name, value) in other.as_object().into_iter().flatten() {
        all[name] = value.clone();
    }
    all
}

/// Encodes bytes as base64, which is much smaller than an array of numbers.
pub(crate) fn bytes(of: &[u8]) -> Value {
    json!(STANDARD.encode(of))
}

/// Encodes a value as a string that contains JSON.
pub(crate) fn text(value: &impl Serialize) -> Value {
    json!(json!(value).to_string())
}

pub(crate) fn partition(of: Partition) -> Value {
    json!(PartitionKey::from(of))
}

pub(crate) fn amounts<'a>(deltas: impl IntoIterator<Item = (&'a String, &'a u64)>) -> Value {
    deltas.into_iter().map(|(dimension, amount)| json!({ "dimension": dimension, "amount": amount })).collect()
}

pub(crate) fn suspension(args: &SuspendArgs, who: Value) -> Value {
    let waitpoints: Value = args
        .waitpoints
        .iter()
        .map(|w| match w {
            WaitpointBinding::Fresh { waitpoint_id, waitpoint_key } => {
                json!({ "waitpoint_id": waitpoint_id, "waitpoint_key": waitpoint_key })
            }
            WaitpointBinding::UsePending { waitpoint_id } => json!({ "waitpoint_id": waitpoint_id, "pending": true }),
            _ => Value::Null,
        })
        .collect();
    let own = json!({
        "waitpoints": waitpoints,
        "resume_condition": text(&args.resume_condition),
        "resume_policy": text(&args.resume_policy),
        "reason_code": args.reason_code.as_wire_str(),
        "requested_by": args.requested_by.as_wire_str(),
        "timeout_behavior": args.timeout_behavior.as_wire_str(),
    });
    with(with(args, own), who)
}

pub(crate) fn filtered(args: Value, filter: &ScannerFilter) -> Value {
    let (key, value) = filter.instance_tag.clone().unzip();
    with(args, json!({ "namespace": filter.namespace, "tag_key": key, "tag_value": value }))
}
