//! Methods of the trait that workers of ff-sdk do not call.

use std::time::Duration;

use ff_core::backend::{
    CancelFlowPolicy, CancelFlowWait, FailureClass, FailureReason, Frame, FrameKind, ScannerFilter, TailVisibility,
    UsageDimensions,
};
use ff_core::completion_backend::CompletionBackend;
use ff_core::contracts::*;
use ff_core::engine_backend::EngineBackend;
use ff_core::engine_error::{ConflictKind, EngineError};
use ff_core::partition::{Partition, PartitionConfig, PartitionFamily, PartitionKey, solo_partition};
use ff_core::state::PublicState;
use ff_core::stream_subscribe::StreamCursor as EventCursor;
use ff_core::types::*;
use futures_util::StreamExt;
use serde_json::json;

use crate::{Tried, claim, serve, submit, work};

#[tokio::test]
async fn executions() -> Tried {
    let (_folder, _server, engine) = serve("executions").await?;
    let (lane, now) = (LaneId::new("default"), TimestampMs::now());
    engine.ping().await?;
    assert!(engine.capabilities().supports.prepare);
    assert!(matches!(engine.prepare().await?, ff_core::backend::PrepareOutcome::NoOp));
    let args = work(&lane, "hello");
    let id = args.execution_id.clone();
    assert!(matches!(engine.create_execution(args.clone()).await?, CreateExecutionResult::Created { .. }));
    assert!(matches!(engine.create_execution(args).await?, CreateExecutionResult::Duplicate { .. }));
    let scan = ScanEligibleArgs::new(lane.clone(), solo_partition(&lane, &PartitionConfig::default()), 10);
    assert_eq!(engine.scan_eligible_executions(scan).await?, std::slice::from_ref(&id));
    let change = ChangePriorityArgs { execution_id: id.clone(), new_priority: 5, lane_id: lane.clone(), now };
    engine.change_priority(change).await?;
    engine.set_execution_tag(&id, "app.colour", "red").await?;
    assert_eq!(engine.get_execution_tag(&id, "app.colour").await?.as_deref(), Some("red"));
    let handle = claim(&engine, &lane).await?;
    engine.renew(&handle).await?;
    engine.progress(&handle, Some(110), None).await?;
    engine.progress(&handle, Some(50), Some("half".into())).await?;
    engine.append_frame(&handle, Frame::new(b"line".to_vec(), FrameKind::Stdout)).await?;
    let described = engine.describe_execution(&id).await?.ok_or("nothing")?;
    assert_eq!((described.public_state, described.current_lease.is_some()), (PublicState::Active, true));
    let index = engine.read_current_attempt_index(&id).await?;
    let frames = engine.read_stream(&id, index, StreamCursor::Start, StreamCursor::End, 10).await?;
    assert_eq!(frames.frames.len(), 1);
    let after = StreamCursor::At(frames.frames[0].id.clone());
    assert!(engine.tail_stream(&id, index, after, 10, 10, TailVisibility::All).await?.frames.is_empty());
    engine.complete(&handle, Some(b"done".to_vec())).await?;
    let info = engine.read_execution_info(&id).await?.ok_or("nothing")?;
    assert_eq!(info.state_vector.public_state, PublicState::Completed);
    assert_eq!(engine.get_execution_result(&id).await?.as_deref(), Some(&b"done"[..]));
    engine.replay_execution(ReplayExecutionArgs { execution_id: id.clone(), now }).await?;
    let handle = claim(&engine, &lane).await?;
    engine.fail(&handle, FailureReason::new("no luck"), FailureClass::Permanent).await?;
    let key = PartitionKey::from(solo_partition(&lane, &PartitionConfig::default()));
    assert_eq!(engine.list_executions(key, None, 10).await?.executions, [id]);
    assert_eq!(engine.list_lanes(None, 10).await?.lanes.len(), 1);
    Ok(())
}

#[tokio::test]
async fn flows() -> Tried {
    let (_folder, _server, engine) = serve("flows").await?;
    let (lane, now, flow_id) = (LaneId::new("default"), TimestampMs::now(), FlowId::new());
    let flow = CreateFlowArgs { flow_id: flow_id.clone(), flow_kind: "order".into(), namespace: "default".into(), now };
    engine.create_flow(flow).await?;
    let mut members = Vec::new();
    for name in ["pay", "ship"] {
        let mut args = work(&lane, name);
        args.execution_id = ExecutionId::for_flow(&flow_id, &PartitionConfig::default());
        let execution_id = args.execution_id.clone();
        engine.create_execution(args).await?;
        let add = AddExecutionToFlowArgs { flow_id: flow_id.clone(), execution_id: execution_id.clone(), now };
        engine.add_execution_to_flow(add).await?;
        members.push(execution_id);
    }
    let edge_id = EdgeId::new();
    let revision = engine.describe_flow(&flow_id).await?.ok_or("no flow")?.graph_revision;
    let stage = StageDependencyEdgeArgs {
        flow_id: flow_id.clone(),
        edge_id: edge_id.clone(),
        upstream_execution_id: members[0].clone(),
        downstream_execution_id: members[1].clone(),
        dependency_kind: "success_only".into(),
        data_passing_ref: None,
        expected_graph_revision: revision,
        now,
    };
    engine.set_edge_group_policy(&flow_id, &members[1], EdgeDependencyPolicy::all_of()).await?;
    let StageDependencyEdgeResult::Staged { new_graph_revision, .. } =
        engine.stage_dependency_edge(stage.clone()).await?;
    let again =
        StageDependencyEdgeArgs { edge_id: EdgeId::new(), expected_graph_revision: new_graph_revision, ..stage };
    let apply = ApplyDependencyToChildArgs {
        flow_id: flow_id.clone(),
        edge_id: edge_id.clone(),
        downstream_execution_id: members[1].clone(),
        upstream_execution_id: members[0].clone(),
        graph_revision: new_graph_revision,
        dependency_kind: "success_only".into(),
        data_passing_ref: None,
        now,
    };
    engine.apply_dependency_to_child(apply).await?;
    let conflict = engine.stage_dependency_edge(again).await.map(drop);
    assert!(
        matches!(&conflict, Err(EngineError::Conflict(ConflictKind::DependencyAlreadyExists { existing })) if existing.edge_id == edge_id),
        "{conflict:?}"
    );
    assert!(engine.describe_edge(&flow_id, &edge_id).await?.is_some());
    let from = EdgeDirection::Outgoing { from_node: members[0].clone() };
    assert_eq!(engine.list_edges(&flow_id, from).await?.len(), 1);
    let completions = engine.subscribe_completions_filtered(&ScannerFilter::new().with_namespace("default")).await?;
    let first = claim(&engine, &lane).await?;
    engine.complete(&first, None).await?;
    let ended = tokio::time::timeout(Duration::from_secs(30), completions.into_future()).await?.0.ok_or("ended")?;
    assert_eq!((ended.execution_id, ended.flow_id), (members[0].clone(), Some(flow_id.clone())));
    assert_eq!(engine.read_execution_state(&members[1]).await?, Some(PublicState::Waiting));
    let cancelled = engine.cancel_flow(&flow_id, CancelFlowPolicy::CancelAll, CancelFlowWait::WaitIndefinite).await?;
    assert!(matches!(cancelled, CancelFlowResult::Cancelled { .. }), "{cancelled:?}");
    assert_eq!(engine.read_execution_state(&members[1]).await?, Some(PublicState::Cancelled));
    Ok(())
}

#[tokio::test]
async fn policies_may_be_objects_and_ends_trimmed_by_tag() -> Tried {
    let (_folder, _server, engine) = serve("objects").await?;
    for who in ["ann", "bob"] {
        let made = json!({
            "lane_id": "default",
            "policy": { "retry_policy": { "max_retries": 0 } },
            "tags": { "app.who": who },
        });
        let submitted = engine.call("submit", made).await?;
        let handle = claim(&engine, &LaneId::new("default")).await?;
        let failed = engine.fail(&handle, FailureReason::new("no luck"), FailureClass::Transient).await?;
        assert!(matches!(failed, ff_core::backend::FailOutcome::TerminalFailed), "{failed:?}");
        engine.call("dismiss_run", json!({ "execution_id": submitted["Created"]["execution_id"] })).await?;
    }
    tokio::time::sleep(Duration::from_millis(20)).await;
    let (lane, now) = (LaneId::new("default"), TimestampMs::now());
    let mut trimmed = 0;
    for index in 0..256 {
        let of = Partition { family: PartitionFamily::Execution, index };
        let anns = ScannerFilter::new().with_instance_tag("app.who", "ann");
        trimmed += engine.trim_retention(of, &lane, 1, now, 10, &anns).await?;
    }
    assert_eq!(trimmed, 1);
    Ok(())
}

#[tokio::test]
async fn limits_and_secrets() -> Tried {
    let (_folder, _server, engine) = serve("limits").await?;
    let seed = SeedWaitpointHmacSecretArgs::new("first", "cd".repeat(32));
    assert!(matches!(engine.seed_waitpoint_hmac_secret(seed.clone()).await?, SeedOutcome::Seeded { .. }));
    let again = engine.seed_waitpoint_hmac_secret(seed).await?;
    assert!(matches!(again, SeedOutcome::AlreadySeeded { same_secret: true, .. }), "{again:?}");
    let (lane, now, budget_id) = (LaneId::new("default"), TimestampMs::now(), BudgetId::new());
    let budget = CreateBudgetArgs {
        budget_id: budget_id.clone(),
        scope_type: "lane".into(),
        scope_id: "default".into(),
        enforcement_mode: "strict".into(),
        on_hard_limit: "fail".into(),
        on_soft_limit: "warn".into(),
        reset_interval_ms: 0,
        dimensions: vec!["input_tokens".into()],
        hard_limits: vec![100],
        soft_limits: vec![0],
        now,
    };
    engine.create_budget(budget).await?;
    submit(&engine, &lane, "hello").await?;
    let handle = claim(&engine, &lane).await?;
    let used = |tokens| UsageDimensions::new().with_input_tokens(tokens);
    assert_eq!(engine.report_usage(&handle, &budget_id, used(60)).await?, ReportUsageResult::Ok);
    let breach = engine.report_usage(&handle, &budget_id, used(60)).await?;
    assert!(matches!(breach, ReportUsageResult::HardBreach { hard_limit: 100, .. }), "{breach:?}");
    assert_eq!(engine.get_budget_status(&budget_id).await?.usage["input_tokens"], 60);
    let quota_policy_id = QuotaPolicyId::new();
    let quota = CreateQuotaPolicyArgs {
        quota_policy_id: quota_policy_id.clone(),
        window_seconds: 60,
        max_requests_per_window: 5,
        max_concurrent: 2,
        now,
    };
    engine.create_quota_policy(quota).await?;
    assert_eq!(engine.read_quota_policy_limits(&quota_policy_id).await?.ok_or("none")?.active_concurrency_cap, 2);
    let rotate = RotateWaitpointHmacSecretAllArgs::new("k2", "ab".repeat(32), 1000);
    assert!(engine.rotate_waitpoint_hmac_secret_all(rotate).await?.entries.iter().all(|entry| entry.result.is_ok()));
    let events = engine.subscribe_lease_history(EventCursor::empty(), &ScannerFilter::NOOP).await?;
    engine.complete(&handle, None).await?;
    drop(events);
    Ok(())
}
