//! Workers of the published ff-sdk.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ff_core::completion_backend::CompletionBackend;
use ff_core::contracts::{
    ClaimForWorkerArgs, ClaimForWorkerOutcome, ResumeCondition, ResumePolicy, SignalMatcher, SuspendArgs,
    SuspendOutcome, SuspensionReasonCode, WaitpointBinding,
};
use ff_core::engine_backend::EngineBackend;
use ff_core::engine_error::{EngineError, ValidationKind};
use ff_core::policy::{BackoffStrategy, ExecutionPolicy, RetryPolicy};
use ff_core::state::PublicState;
use ff_core::types::*;
use ff_sdk::task::{ClaimedTask, FailOutcome, Signal, SignalOutcome};
use ff_sdk::{FlowFabricAdminClient, FlowFabricWorker, WorkerConfig};
use flowfabric::Engine;
use serde_json::json;

use crate::{Tried, serve, submit, work};

pub fn config(lane: &LaneId) -> WorkerConfig {
    WorkerConfig {
        backend: None,
        worker_id: WorkerId::new("w"),
        worker_instance_id: WorkerInstanceId::new("w-1"),
        namespace: Namespace::new("default"),
        lanes: vec![lane.clone()],
        capabilities: vec![],
        lease_ttl_ms: 3000,
        claim_poll_interval_ms: 10,
        max_concurrent_tasks: 1,
        partition_config: None,
    }
}

pub async fn next(worker: &FlowFabricWorker) -> Result<ClaimedTask, Box<dyn std::error::Error>> {
    let over = Instant::now() + Duration::from_secs(30);
    while Instant::now() < over {
        if let Some(task) = worker.claim_next_via_backend().await? {
            return Ok(task);
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    Err("no task".into())
}

/// How many calls the server has answered, of those that work on tasks.
async fn calls(url: &str) -> Result<u64, Box<dyn std::error::Error>> {
    let metrics = reqwest::get(format!("{url}/metrics")).await?.text().await?;
    let counts = metrics.lines().filter(|line| line.starts_with("ff_operation_duration_seconds_count"));
    Ok(counts.filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok()).sum())
}

#[tokio::test]
async fn twenty_tasks_take_two_calls_each() -> Tried {
    let (_folder, server, engine) = serve("twenty").await?;
    let lane = LaneId::new("default");
    let made = FlowFabricWorker::connect_with(config(&lane), engine.for_worker(&config(&lane)), None).await?;
    for worker in [engine.worker(config(&lane)).await?, made] {
        let polled = async || Ok(worker.claim_next_via_backend().await?);
        assert_eq!(calls_of_twenty(&server.url, &engine, &lane, polled).await?, 40);
        let backend = worker.backend().ok_or("no backend")?;
        let granted = async || from_grant(&worker, backend.as_ref(), &lane).await;
        assert_eq!(calls_of_twenty(&server.url, &engine, &lane, granted).await?, 40);
    }
    Ok(())
}

#[tokio::test]
async fn a_grant_of_another_takes_two_calls_more() -> Tried {
    let (_folder, server, engine) = serve("scheduler").await?;
    let lane = LaneId::new("default");
    let worker = engine.worker(config(&lane)).await?;
    let granted = async || from_grant(&worker, engine.as_ref(), &lane).await;
    assert_eq!(calls_of_twenty(&server.url, &engine, &lane, granted).await?, 80);
    Ok(())
}

type Found = Result<Option<ClaimedTask>, Box<dyn std::error::Error>>;

/// As the example of ff-sdk claims.
async fn from_grant(worker: &FlowFabricWorker, scheduler: &dyn EngineBackend, lane: &LaneId) -> Found {
    let WorkerConfig { worker_id, worker_instance_id, .. } = config(lane);
    let args = ClaimForWorkerArgs::new(lane.clone(), worker_id, worker_instance_id, BTreeSet::new(), 30_000);
    match scheduler.claim_for_worker(args).await? {
        ClaimForWorkerOutcome::Granted(grant) => Ok(Some(worker.claim_from_grant(lane.clone(), grant).await?)),
        _ => Ok(None),
    }
}

/// Each lies in a partition of its own, from all over the 256.
async fn calls_of_twenty(
    url: &str,
    engine: &Engine,
    lane: &LaneId,
    claim: impl AsyncFn() -> Found,
) -> Result<u64, Box<dyn std::error::Error>> {
    let mut left = BTreeSet::new();
    for i in 0..20 {
        let mut args = work(lane, &i.to_string());
        args.partition_id = 255 - 13 * i;
        args.execution_id = ExecutionId::parse(&format!("{{fp:{}}}:{}", args.partition_id, uuid::Uuid::new_v4()))?;
        left.insert(args.input_payload.clone());
        engine.create_execution(args).await?;
    }
    let before = calls(url).await?;
    let began = Instant::now();
    for _ in 0..20 {
        let task = claim().await?.ok_or("a poll found no task")?;
        assert_eq!((task.execution_kind(), task.tags()["who"].as_str()), ("greet", "rust"));
        assert!(left.remove(task.input_payload()));
        task.complete(None).await?;
    }
    println!("twenty tasks: {:?}", began.elapsed());
    let after = calls(url).await?;
    assert_eq!(fewest_calls_of_an_empty_poll(url, claim).await?, 1, "one call looks through all partitions");
    Ok(after - before)
}

/// An empty answer is reused for only 2 ms, so a poll that is preempted may ask again.
async fn fewest_calls_of_an_empty_poll(
    url: &str,
    claim: impl AsyncFn() -> Found,
) -> Result<u64, Box<dyn std::error::Error>> {
    let mut fewest = u64::MAX;
    for _ in 0..20 {
        let before = calls(url).await?;
        assert!(claim().await?.is_none());
        fewest = fewest.min(calls(url).await? - before);
        tokio::time::sleep(Duration::from_millis(5)).await; // lets the empty answer expire
    }
    Ok(fewest)
}

/// A worker that makes every call of the trait itself.
pub async fn plain(engine: &Arc<Engine>, lane: &LaneId) -> Result<FlowFabricWorker, ff_sdk::SdkError> {
    FlowFabricWorker::connect_with(config(lane), engine.clone(), None).await
}

#[tokio::test]
async fn work_of_its_kind_needs_no_lane() -> Tried {
    let (_folder, server, engine) = serve("kinds").await?;
    let worker = engine.worker(config(&LaneId::new("greetings"))).await?;
    for kind in ["greetings", "others"] {
        let run = reqwest::Client::new().post(format!("{}/v1/runs", server.url)).json(&json!({ "kind": kind }));
        run.send().await?.error_for_status()?;
    }
    let task = next(&worker).await?;
    assert_eq!(task.execution_kind(), "greetings");
    task.complete(None).await?;
    assert!(worker.claim_next_via_backend().await?.is_none());
    Ok(())
}

#[tokio::test]
async fn a_token_for_work_is_enough() -> Tried {
    let folder = crate::Folder::new("scopes");
    let server = crate::Server::with_scopes(&folder);
    let (all, lane) = (server.connect("admin+read+submit+work").await?, LaneId::new("default"));
    let worker = server.connect("work").await?.worker(config(&lane)).await?;
    let ids = [submit(&all, &lane, "polled").await?, submit(&all, &lane, "granted").await?];
    next(&worker).await?.complete(None).await?;
    let backend = worker.backend().ok_or("no backend")?;
    from_grant(&worker, backend.as_ref(), &lane).await?.ok_or("no task")?.complete(None).await?;
    for id in ids {
        assert_eq!(all.read_execution_state(&id).await?, Some(PublicState::Completed));
    }
    let ends = worker.completion_backend().ok_or("no backend")?.subscribe_completions().await.map(drop);
    assert!(matches!(ends, Err(EngineError::Validation { kind: ValidationKind::Unauthorized, .. })), "{ends:?}");
    server.connect("read").await?.subscribe_completions().await.map(drop)?;
    Ok(())
}

#[tokio::test]
async fn tasks_fail_retry_and_keep_their_lease() -> Tried {
    let (_folder, _server, engine) = serve("retries").await?;
    let lane = LaneId::new("default");
    for worker in [engine.worker(config(&lane)).await?, plain(&engine, &lane).await?] {
        let mut args = work(&lane, "again");
        let id = args.execution_id.clone();
        args.policy = Some(ExecutionPolicy {
            retry_policy: Some(RetryPolicy {
                max_retries: 1,
                backoff: BackoffStrategy::Fixed { delay_ms: 20 },
                retryable_categories: vec![],
            }),
            ..Default::default()
        });
        engine.create_execution(args).await?;
        let outcome = next(&worker).await?.fail("no luck", "provider_error").await?;
        assert!(matches!(outcome, FailOutcome::RetryScheduled { .. }), "{outcome:?}");
        let task = next(&worker).await?;
        assert_eq!((task.execution_id(), task.attempt_index().0), (&id, 1));
        tokio::time::sleep(Duration::from_millis(3500)).await; // more than a lease
        assert!(task.is_lease_healthy());
        assert!(matches!(task.fail("no luck", "provider_error").await?, FailOutcome::TerminalFailed));
        assert_eq!(engine.read_execution_state(&id).await?, Some(PublicState::Failed));
    }
    Ok(())
}

#[tokio::test]
async fn a_grant_of_the_server_is_claimed() -> Tried {
    let (_folder, server, engine) = serve("granted").await?;
    let lane = LaneId::new("default");
    let admin = FlowFabricAdminClient::new(&server.url)?;
    for worker in [engine.worker(config(&lane)).await?, plain(&engine, &lane).await?] {
        let id = submit(&engine, &lane, "hello").await?;
        let task = worker.claim_via_server(&admin, &lane, 5000).await?.ok_or("no task")?;
        assert_eq!((task.execution_id(), task.input_payload()), (&id, &b"hello"[..]));
        task.complete(None).await?;
        assert!(worker.claim_via_server(&admin, &lane, 5000).await?.is_none());
    }
    Ok(())
}

#[tokio::test]
async fn a_suspended_task_goes_on_after_its_signal() -> Tried {
    let (_folder, _server, engine) = serve("suspended").await?;
    let lane = LaneId::new("default");
    for worker in [engine.worker(config(&lane)).await?, plain(&engine, &lane).await?] {
        let id = submit(&engine, &lane, "wait").await?;
        let policy = ff_core::backend::ClaimPolicy::new(WorkerId::new("w"), WorkerInstanceId::new("w-1"), 5000, None);
        let handle = engine.claim(&lane, &Default::default(), policy).await?.ok_or("no task")?;
        let waitpoint = WaitpointId::new();
        let binding = WaitpointBinding::Fresh { waitpoint_id: waitpoint.clone(), waitpoint_key: "wpk:go".into() };
        let condition =
            ResumeCondition::Single { waitpoint_key: "wpk:go".into(), matcher: SignalMatcher::ByName("go".into()) };
        let args = SuspendArgs::new(
            SuspensionId::new(),
            binding,
            condition,
            ResumePolicy::normal(),
            SuspensionReasonCode::WaitingForSignal,
            TimestampMs::now(),
        );
        let SuspendOutcome::Suspended { details, .. } = engine.suspend(&handle, args).await? else {
            return Err("not suspended".into());
        };
        let signal = Signal {
            signal_name: "go".into(),
            signal_category: "external".into(),
            payload: Some(b"{}".to_vec()),
            source_type: "test".into(),
            source_identity: "test".into(),
            idempotency_key: None,
            waitpoint_token: WaitpointToken::new(details.waitpoint_token.as_str()),
        };
        let outcome = worker.deliver_signal(&id, &waitpoint, signal).await?;
        assert!(matches!(outcome, SignalOutcome::TriggeredResume { .. }), "{outcome:?}");
        let task = next(&worker).await?;
        assert_eq!((task.attempt_index().0, task.resume_signals().await?.len()), (0, 1));
        task.complete(None).await?;
        assert_eq!(engine.read_execution_state(&id).await?, Some(PublicState::Completed));
    }
    Ok(())
}
