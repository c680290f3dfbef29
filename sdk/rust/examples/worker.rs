//! A long-running `ff-sdk` worker. Only the line that creates the worker is specific to FlowFabric.
//!
//! `cargo run --example worker -- shop.db`

use std::time::Duration;

use ff_core::types::{LaneId, Namespace, WorkerId, WorkerInstanceId};
use ff_sdk::{SdkError, WorkerConfig};

#[tokio::main]
async fn main() -> Result<(), SdkError> {
    let file = std::env::args().nth(1).unwrap_or_else(|| "shop.db".into());
    let config = WorkerConfig {
        backend: None, // what is here for Valkey may stay
        worker_id: WorkerId::new("greeter"),
        worker_instance_id: WorkerInstanceId::new(format!("greeter-{}", std::process::id())),
        namespace: Namespace::new("default"),
        lanes: vec![LaneId::new("greetings")],
        capabilities: vec![],
        lease_ttl_ms: 30_000,
        claim_poll_interval_ms: 100,
        max_concurrent_tasks: 1,
        partition_config: None,
    };
    // on Valkey: FlowFabricWorker::connect(config).await?;
    let worker = flowfabric::open(file).await?.worker(config).await?;
    loop {
        let Some(task) = worker.claim_next_via_backend().await? else {
            tokio::time::sleep(Duration::from_millis(100)).await;
            continue;
        };
        let name = String::from_utf8_lossy(task.input_payload()).into_owned();
        task.complete(Some(format!("hello, {name}").into_bytes())).await?;
    }
}
