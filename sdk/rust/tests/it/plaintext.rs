//! With `FF_ENCRYPTION_KEYS`, the crate stores no value in plain text.

use std::process::Command;

use ff_core::types::LaneId;
use serde_json::json;

use crate::{Folder, Tried, submit};

const VARIABLE: &str = "FF_ENCRYPTION_KEYS";

#[tokio::test]
async fn values_are_rejected_unless_they_are_encrypted() -> Tried {
    // The other tests share this process's environment, so this test continues in a child process.
    if std::env::var_os(VARIABLE).is_none() {
        let child = Command::new(std::env::current_exe()?)
            .args(["--exact", "plaintext::values_are_rejected_unless_they_are_encrypted"])
            .env(VARIABLE, format!("k1:{}", "1a".repeat(32)))
            .output()?;
        let output = String::from_utf8_lossy(&child.stdout);
        assert!(child.status.success() && output.contains("1 passed"), "{output}");
        return Ok(());
    }
    let folder = Folder::new("plaintext");
    let engine = flowfabric::open(folder.file("clinic.db")).await?;
    let lane = LaneId::new("default");
    let batch = json!({ "items": [{ "lane_id": "default", "input_payload": [65, 100, 97] }] });
    let errors = [
        submit(&engine, &lane, "Ada").await.err().map(|e| e.to_string()),
        engine.call("submit_many", batch).await.err().map(|e| e.to_string()),
        engine.call("fail", json!({ "reason": "Ada" })).await.err().map(|e| e.to_string()),
        engine.worker(crate::worker::config(&lane)).await.err().map(|e| e.to_string()),
    ];
    assert!(errors.iter().all(|error| error.as_ref().is_some_and(|text| text.contains(VARIABLE))), "{errors:?}");
    submit(&engine, &lane, "").await?;
    submit(&engine, &lane, r#"{"$jwe":"a..b.c.d"}"#).await?;
    Ok(())
}
