//! Which calls may be made again when their outcome is unknown: those of `may_repeat` in the C client, and creations that
//! bring their own id.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use reqwest::StatusCode;
use serde_json::{Value, json};
use uuid::Uuid;

/// With the same `request_id` these answer what they did the first time.
const WITH_REQUEST_ID: [&str; 7] =
    ["claim", "claim_task", "claim_tasks", "complete_and_claim", "append_frame", "append_frames", "create_waitpoint"];

pub(crate) fn give_request_id(op: &str, args: &mut Value) {
    let is_missing = args["request_id"].is_null() || args["request_id"] == "";
    if WITH_REQUEST_ID.contains(&op) && args.is_object() && is_missing {
        args["request_id"] = json!(Uuid::new_v4());
    }
}

/// The call only reads, or has what tells a repeat apart. A handle alone does not do where there is room for a key.
pub(crate) fn is_harmless(op: &str, args: &Value) -> bool {
    let has = |name: &str| args[name].as_str().is_some_and(|value| !value.is_empty());
    match op {
        _ if WITH_REQUEST_ID.contains(&op) => has("request_id"),
        "report_usage" | "report_usage_admin" => has("dedup_key"),
        "submit" | "send_signal" | "deliver_signal" | "suspend" | "suspend_by_triple" | "record_spend" => {
            has("idempotency_key")
        }
        "suspend_waitpoints" => false, // takes no key, and a repeat would not get the tokens
        "create_execution" | "create_flow" => true,
        _ => only_reads(op) || args["handle"].is_object(),
    }
}

fn only_reads(op: &str) -> bool {
    const VERBS: [&str; 14] = [
        "count",
        "describe",
        "evaluate",
        "find",
        "get",
        "list",
        "observe",
        "preview",
        "query",
        "read",
        "scan",
        "search",
        "subscribe",
        "tail",
    ];
    const OTHERS: [&str; 11] = [
        "capabilities",
        "check_input",
        "ping",
        "reconcile_execution_index",
        "resolve_execution_flow_id",
        "resolve_run",
        "server_time_ms",
        "wait_execution",
        "wait_for_flow_cancellation",
        "watch_runs",
        "why",
    ];
    op.split('_').next().is_some_and(|verb| VERBS.contains(&verb)) || OTHERS.contains(&op)
}

/// How far a request came before it failed in a way that may pass.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Failure {
    NotConnected,
    /// Rejected before the server looked at it, so any call may be sent again.
    NotProcessed,
    OutcomeUnknown,
}

/// `None` for errors that go to the caller at once, such as the engine's own rate limits.
pub(crate) fn temporary_failure(op: &str, status: StatusCode, body: &Value, has_retry_after: bool) -> Option<Failure> {
    let is_of_proxy = !(body["code"].is_string() && body["error"].is_string());
    let pool = &body["context"]["pool"];
    let is_temporary = match status.as_u16() {
        429 if is_of_proxy || pool == "bodies" => return Some(Failure::NotProcessed),
        429 => pool == "answers",
        408 | 500 | 502..=504 if is_of_proxy => true,
        500 if body["code"] == "retry_exhausted" => true,
        // A health check reports an outage of the store at once.
        500 => op != "ping" && (body["code"] == "transport" || body["code"] == "store_busy"),
        503 => has_retry_after || body["detail"] == "the engine is closing",
        _ => false,
    };
    is_temporary.then_some(Failure::OutcomeUnknown)
}

/// The value of `Retry-After`: seconds, or a date such as "Sun, 06 Nov 1994 08:49:37 GMT". At most an hour.
pub(crate) fn retry_after(value: &str, now: SystemTime) -> Option<Duration> {
    let until = |at: u64| at.saturating_sub(now.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs());
    let seconds = value.parse().ok().or_else(|| parse_http_date(value).map(until))?;
    Some(Duration::from_secs(seconds.min(3600)))
}

/// Seconds since 1970.
fn parse_http_date(value: &str) -> Option<u64> {
    let [_, day, month, year, hour, minute, second, "GMT"] = value.split([' ', ':']).collect::<Vec<_>>()[..] else {
        return None;
    };
    let number = |digits: &str| digits.parse::<u16>().ok().map(u64::from);
    // In a year that starts in March, the leap day comes last.
    let month = "MarAprMayJunJulAugSepOctNovDecJanFeb".find(month)? as u64 / 3;
    let year = number(year)?.checked_sub(month / 10)?;
    let days = year * 365 + year / 4 - year / 100 + year / 400 + (153 * month + 2) / 5 + number(day)?;
    Some(days.checked_sub(719_469)? * 86_400 + number(hour)? * 3600 + number(minute)? * 60 + number(second)?)
}

#[test]
fn retry_after_is_seconds_or_a_date() {
    let now = UNIX_EPOCH + Duration::from_secs(951_868_790); // 10 s before March 2000
    let seconds = |value| retry_after(value, now).map(|wait| wait.as_secs());
    assert_eq!(seconds("7"), Some(7));
    assert_eq!(seconds("Tue, 29 Feb 2000 23:59:55 GMT"), Some(5));
    assert_eq!(seconds("Wed, 01 Mar 2000 00:01:00 GMT"), Some(70));
    assert_eq!(seconds("Sun, 06 Nov 1994 08:49:37 GMT"), Some(0));
    assert_eq!(seconds("soon"), None);
}

#[test]
fn what_only_reads_is_what_the_table_of_operations_says() {
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let read = |path: std::path::PathBuf| std::fs::read_to_string(path).unwrap();
    let headers = std::fs::read_dir(root.join("include/flowfabric")).unwrap();
    let headers: String = headers.map(|entry| read(entry.unwrap().path())).collect();
    let declarations: Vec<_> = headers.split("\nFF_OPERATION(").skip(1).collect();
    assert!(declarations.len() > 100);
    for declaration in declarations {
        let name = declaration.split(',').next().unwrap();
        let class = declaration.split(".class = ").nth(1).and_then(|rest| rest.split('"').nth(1)).unwrap();
        if class != "admin" {
            let is_read = matches!(class, "read" | "wait") || name == "find_orphaned_runs"; // a composite of reads
            assert_eq!(only_reads(name), is_read, "{name}");
        }
    }
}
