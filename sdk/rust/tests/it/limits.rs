//! What is more than the server does in one call.

use std::time::Duration;

use ff_core::backend::{CancelFlowPolicy, CancelFlowWait, Frame, FrameKind, ScannerFilter, TailVisibility};
use ff_core::contracts::*;
use ff_core::engine_backend::EngineBackend;
use ff_core::partition::{PartitionConfig, solo_partition};
use ff_core::types::*;
use serde_json::{Value, json};

use crate::{Tried, claim, serve, submit, work};

#[tokio::test]
async fn reconciling_and_trimming_go_beyond_a_page() -> Tried {
    let (_folder, _server, engine) = serve("pages").await?;
    let lane = LaneId::new("default");
    let of = solo_partition(&lane, &PartitionConfig::default());
    for _ in 0..1002 {
        submit(&engine, &lane, "").await?;
        engine.complete(&claim(&engine, &lane).await?, None).await?;
    }
    let counts = engine.reconcile_execution_index(of, std::slice::from_ref(&lane), &ScannerFilter::NOOP).await?;
    assert_eq!((counts.processed, counts.errors), (1002, 0));
    tokio::time::sleep(Duration::from_millis(20)).await;
    for (batch_size, removed) in [(0, 0), (1001, 1001), (5000, 1)] {
        assert_eq!(
            engine.trim_retention(of, &lane, 1, TimestampMs::now(), batch_size, &ScannerFilter::NOOP).await?,
            removed
        );
    }
    Ok(())
}

#[tokio::test]
async fn all_signals_are_observed() -> Tried {
    const COUNT: usize = 140; // of 64 KiB: more than the 8 MiB of an answer
    let (_folder, _server, engine) = serve("signals").await?;
    let lane = LaneId::new("default");
    let (id, waitpoint) = (submit(&engine, &lane, "").await?, WaitpointId::new());
    let count = json!({ "kind": "Count", "n": COUNT, "count_kind": "DistinctSignals", "waitpoints": ["k"] });
    let suspended = suspend(&engine, &waitpoint, json!({ "Composite": count })).await?;
    for _ in 0..COUNT {
        let signal = json!({
            "execution_id": id,
            "waitpoint_id": waitpoint,
            "waitpoint_token": suspended["details"]["waitpoint_token"],
            "signal_name": "go",
            "payload": "AAAA".repeat(65_536 / 3),
        });
        engine.call("deliver_signal", signal).await?;
    }
    assert_eq!(engine.observe_signals(&claim(&engine, &lane).await?).await?.len(), COUNT);
    Ok(())
}

#[tokio::test]
async fn a_condition_may_be_a_word() -> Tried {
    let (_folder, _server, engine) = serve("words").await?;
    engine.create_execution(work(&LaneId::new("default"), "")).await?;
    assert!(suspend(&engine, &WaitpointId::new(), json!("OperatorOnly")).await?.is_object());
    Ok(())
}

async fn suspend(
    engine: &flowfabric::Engine,
    waitpoint: &WaitpointId,
    condition: Value,
) -> Result<Value, ff_core::EngineError> {
    let worker = json!({ "lane_id": "default", "worker_id": "w", "worker_instance_id": "w-1", "lease_ttl_ms": 60_000 });
    let args = json!({
        "handle": engine.call("claim", worker).await?["Claimed"]["handle"],
        "suspension_id": SuspensionId::new(),
        "waitpoints": [{ "waitpoint_id": waitpoint, "waitpoint_key": "k" }],
        "resume_condition": condition,
        "reason_code": "waiting_for_signal",
    });
    Ok(engine.call("suspend", args).await?["Suspended"].take())
}

#[tokio::test]
async fn waits_may_be_as_long_as_callers_like() -> Tried {
    let (_folder, _server, engine) = serve("waits").await?;
    let (lane, flow_id) = (LaneId::new("default"), FlowId::new());
    let id = submit(&engine, &lane, "").await?;
    let handle = claim(&engine, &lane).await?;
    engine.append_frame(&handle, Frame::new(b"line".to_vec(), FrameKind::Stdout)).await?;
    let first = StreamCursor::from_beginning();
    let tail = engine.tail_stream(&id, AttemptIndex::new(0), first, u64::MAX, 10, TailVisibility::All).await?;
    assert_eq!(tail.frames.len(), 1);
    engine.call("create_flow", json!({ "flow_id": flow_id, "flow_kind": "order", "namespace": "default" })).await?;
    let wait = CancelFlowWait::WaitTimeout(Duration::from_secs(2 * 3600));
    let cancelled = engine.cancel_flow(&flow_id, CancelFlowPolicy::CancelAll, wait).await?;
    assert!(matches!(cancelled, CancelFlowResult::Cancelled { .. }), "{cancelled:?}");
    Ok(())
}

#[tokio::test]
async fn a_claim_waits_on_when_its_first_call_has_ended() -> Tried {
    let (_folder, _server, engine) = serve("long-wait").await?;
    let lane = LaneId::new("default");
    let mut args = work(&lane, "");
    args.delay_until = Some(TimestampMs(TimestampMs::now().0 + 32_000));
    engine.create_execution(args).await?;
    claim(&engine, &lane).await.map(drop)
}

#[tokio::test]
async fn values_of_16_mib_arrive_whole() -> Tried {
    let (_folder, _server, engine) = serve("large").await?;
    let (lane, value) = (LaneId::new("default"), "0123456789abcdef".repeat(1 << 20));
    let id = submit(&engine, &lane, &value).await?;
    let config = ff_sdk::WorkerConfig { lease_ttl_ms: 600_000, ..crate::worker::config(&lane) };
    let worker = engine.worker(config).await?;
    let task = crate::worker::next(&worker).await?;
    assert!(task.input_payload() == value.as_bytes());
    task.complete(Some(value.clone().into_bytes())).await?;
    assert!(engine.get_execution_result(&id).await? == Some(value.into_bytes()));
    Ok(())
}
