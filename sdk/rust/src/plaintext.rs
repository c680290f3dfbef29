//! Rejects the values that other SDKs would encrypt, if `FF_ENCRYPTION_KEYS` asks for encryption. This crate has no
//! cipher, so it would store them in plain text. `src/api/plaintext.c` has the same rules for the C library.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ff_core::EngineError;
use serde_json::Value;

use crate::error::invalid;

/// False if the variable is unset or empty, or if its keys only decrypt.
pub(crate) fn is_forbidden() -> bool {
    let keys = std::env::var_os("FF_ENCRYPTION_KEYS").unwrap_or_default();
    let keys = keys.as_encoded_bytes().trim_ascii();
    !keys.is_empty() && !keys.starts_with(b"none:")
}

pub(crate) fn cannot_encrypt(field: &str) -> EngineError {
    let advice = "use the Python, TypeScript or Go SDK, or unset the variable to store plain text";
    invalid(field, format!("FF_ENCRYPTION_KEYS is set, but this program can't encrypt values; {advice}"))
}

/// Fails if the arguments, or the items of their lists, have a value that is not empty and not already encrypted.
pub(crate) fn reject(op: &str, args: &Value) -> Result<(), EngineError> {
    // The answer to an approval stays readable, and the payload of a completion is not stored.
    if op == "send_signal" && args["answer"] == true || op == "cascade_completion" {
        return Ok(());
    }
    for (field, value) in args.as_object().into_iter().flatten() {
        let is_allowed = match (op, field.as_str()) {
            (_, "input_payload" | "result_payload" | "signal_payload" | "payload" | "result" | "input" | "bytes")
            | ("publish_event" | "apply_commands", "value") => are_bytes_allowed(value),
            ("fail" | "fail_many" | "fail_step", "reason") | ("fail_execution", "failure_reason") => {
                is_string_allowed(value)
            }
            ("apply_commands", "error") => is_string_allowed(&value["message"]) && is_string_allowed(&value["details"]),
            ("apply_commands", "text") if args["type"] == "log" => is_string_allowed(value),
            ("apply_commands", "values") if args["type"] == "emit" => items(value).all(is_string_allowed),
            _ => items(value).try_for_each(|item| reject(op, item)).map(|()| true)?,
        };
        if !is_allowed {
            return Err(cannot_encrypt(field));
        }
    }
    Ok(())
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Bytes are sent as base64 or as an array of numbers.
fn are_bytes_allowed(value: &Value) -> bool {
    let bytes = match value {
        Value::String(text) => STANDARD.decode(text).ok(),
        other => serde_json::from_value::<Vec<u8>>(other.clone()).ok(),
    };
    value.is_null() || bytes.is_some_and(|bytes| is_empty_or_encrypted(&bytes))
}

fn is_string_allowed(value: &Value) -> bool {
    value.is_null() || value.as_str().is_some_and(|text| is_empty_or_encrypted(text.as_bytes()))
}

fn is_empty_or_encrypted(value: &[u8]) -> bool {
    value.is_empty() || serde_json::from_slice::<Value>(value).is_ok_and(|json| json["$jwe"].is_string())
}
