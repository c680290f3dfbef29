//! The trait, method by method.

use std::any::Any;
use std::collections::HashMap;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use ff_core::EngineError;
use ff_core::backend::*;
use ff_core::capability::Capabilities;
use ff_core::contracts::*;
use ff_core::engine_backend::{EngineBackend, ExpirePhase, ReconcileCounts, SiblingCancelReconcileAction};
use ff_core::engine_error::ConflictKind;
use ff_core::partition::{Partition, PartitionKey};
use ff_core::state::PublicState;
use ff_core::stream_events::*;
use ff_core::stream_subscribe::StreamCursor as EventCursor;
use ff_core::types::*;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::args::{amounts, bytes, filtered, partition, suspension, text, with};
use crate::decode::{self, get, list, maybe, octets, time, word};
use crate::error::unreadable;
use crate::http::Answer;
use crate::{Engine, events};

/// In one call the server waits no longer for work or frames,
const LONGEST_POLL: Duration = Duration::from_secs(30);
/// no longer for the members of a cancelled flow,
const LONGEST_CANCEL: Duration = Duration::from_secs(3600);
/// and removes no more executions.
const LARGEST_TRIM: u32 = 1000;

type Result<T> = std::result::Result<T, EngineError>;

fn suspended(answer: Answer) -> Result<SuspendOutcome> {
    let details = decode::suspension(&answer.body["details"])?;
    if answer.is("AlreadySatisfied") {
        return Ok(SuspendOutcome::AlreadySatisfied { details });
    }
    Ok(SuspendOutcome::Suspended { details, handle: decode::handle(&answer.body["handle"])? })
}

fn accepted(answer: Answer) -> Result<DeliverSignalResult> {
    answer.tagged()
}

fn granted(from: &Value) -> Result<ClaimGrant> {
    Ok(ClaimGrant::new(
        get(from, "execution_id")?,
        get(from, "partition_key")?,
        get(from, "grant_key")?,
        get(from, "expires_at_ms")?,
    ))
}

/// The next part of a wait that one call may be too short for, and whether it is the last.
fn part_of(wait: Duration, began: Instant, longest: Duration) -> (Duration, bool) {
    let left = wait.saturating_sub(began.elapsed());
    (left.min(longest), left <= longest)
}

/// Rounded up: no wait ends early.
fn millis(wait: Duration) -> u64 {
    wait.as_micros().div_ceil(1000) as u64
}

impl Engine {
    async fn ask(&self, op: &'static str, args: Value) -> Result<Answer> {
        self.http.call(op, args).await
    }

    /// The sums of all pages.
    async fn reconcile(&self, op: &'static str, mut args: Value) -> Result<ReconcileCounts> {
        let mut counts = ReconcileCounts::default();
        loop {
            let page = self.ask(op, args.clone()).await?.body;
            counts.processed += get::<u32>(&page, "processed")?;
            counts.errors += get::<u32>(&page, "errors")?;
            match maybe::<String>(&page, "next_cursor")? {
                Some(cursor) => args["cursor"] = json!(cursor),
                None => return Ok(counts),
            }
        }
    }

    /// The answer has the payload, which the SDK asks for next.
    async fn claim_granted<T: DeserializeOwned>(&self, op: &'static str, args: Value) -> Result<T> {
        let mut answer = self.ask(op, args).await?.body;
        let claimed = answer["claimed"].take();
        if let Some(claims) = &self.claims {
            answer["execution_id"] = claimed["execution_id"].clone();
            claims.keep(answer)?;
        }
        decode::claimed(&claimed)
    }

    fn handle(&self, handle: &Handle) -> Value {
        let is_in_memory = self.capabilities.identity.family == "memory" && handle.backend == BackendTag::Sqlite;
        let backend = if is_in_memory { json!("Memory") } else { json!(handle.backend) };
        json!({ "backend": backend, "kind": handle.kind, "opaque": bytes(handle.opaque.as_bytes()) })
    }
}

#[async_trait]
impl EngineBackend for Engine {
    // ---- what a worker does with its handle ----

    async fn claim(&self, lane: &LaneId, capabilities: &CapabilitySet, policy: ClaimPolicy) -> Result<Option<Handle>> {
        let mut args = json!({
            "lane_id": lane,
            "capabilities": capabilities.tokens,
            "worker_id": policy.worker_id,
            "worker_instance_id": policy.worker_instance_id,
            "lease_ttl_ms": policy.lease_ttl_ms,
        });
        let began = Instant::now();
        loop {
            let (wait, is_last) = part_of(policy.max_wait.unwrap_or_default(), began, LONGEST_POLL);
            args["max_wait_ms"] = json!(millis(wait));
            let answer = self.http.wait("claim", args.clone(), wait).await?;
            if !answer.is("None") {
                return decode::handle(&answer.body["handle"]).map(Some);
            }
            if is_last {
                return Ok(None);
            }
        }
    }

    async fn renew(&self, handle: &Handle) -> Result<LeaseRenewal> {
        let renewed = self.http.renew("renew", json!({ "handle": self.handle(handle) })).await?.body;
        Ok(LeaseRenewal::new(get(&renewed, "expires_at_ms")?, get(&renewed, "lease_epoch")?))
    }

    async fn progress(&self, handle: &Handle, percent: Option<u8>, message: Option<String>) -> Result<()> {
        let percent = percent.map(|value| value.min(100)); // a miscounted report must not fail the work
        let args = json!({ "handle": self.handle(handle), "has_percent": percent.is_some(), "percent": percent, "message": message });
        self.ask("progress", args).await.map(drop)
    }

    async fn append_frame(&self, handle: &Handle, frame: Frame) -> Result<AppendFrameOutcome> {
        let kind = match frame.kind {
            FrameKind::Stdout => "stdout",
            FrameKind::Stderr => "stderr",
            FrameKind::Blob => "blob",
            _ => "event",
        };
        let mut args = json!({
            "handle": self.handle(handle),
            "bytes": bytes(&frame.bytes),
            "kind": kind,
            "frame_type": frame.frame_type,
            "correlation_id": frame.correlation_id,
            "has_seq": frame.seq.is_some(),
            "seq": frame.seq,
            "mode": frame.mode.wire_str(),
        });
        match frame.mode {
            StreamMode::DurableSummary { .. } => args["patch_kind"] = json!("json-merge-patch"),
            StreamMode::BestEffortLive { config } => {
                args["ttl_ms"] = json!(config.ttl_ms);
                args["maxlen_floor"] = json!(config.maxlen_floor);
                args["maxlen_ceiling"] = json!(config.maxlen_ceiling);
                args["ema_alpha"] = json!(config.ema_alpha);
            }
            _ => {}
        }
        let appended = self.ask("append_frame", args).await?.body;
        let outcome = AppendFrameOutcome::new(get::<String>(&appended, "stream_id")?, get(&appended, "frame_count")?);
        Ok(match appended["summary_version"].as_u64() {
            None | Some(0) => outcome,
            Some(version) => outcome.with_summary_version(version),
        })
    }

    async fn complete(&self, handle: &Handle, payload: Option<Vec<u8>>) -> Result<()> {
        self.ask("complete", json!({ "handle": self.handle(handle), "result_payload": payload.as_deref().map(bytes) }))
            .await
            .map(drop)
    }

    async fn fail(&self, handle: &Handle, reason: FailureReason, classification: FailureClass) -> Result<FailOutcome> {
        let class = match classification {
            FailureClass::Permanent => "permanent",
            FailureClass::InfraCrash => "infra_crash",
            FailureClass::Timeout => "timeout",
            FailureClass::Cancelled => "cancelled",
            _ => "transient",
        };
        let detail = reason.detail.map(|d| String::from_utf8_lossy(&d).into_owned());
        let args = json!({ "handle": self.handle(handle), "reason": reason.message, "detail": detail, "failure_class": class });
        let answer = self.ask("fail", args).await?;
        if answer.is("TerminalFailed") {
            return Ok(FailOutcome::TerminalFailed);
        }
        Ok(FailOutcome::RetryScheduled { delay_until: get(&answer.body, "delay_until")? })
    }

    async fn cancel(&self, handle: &Handle, reason: &str) -> Result<()> {
        self.ask("cancel", json!({ "handle": self.handle(handle), "reason": reason })).await.map(drop)
    }

    async fn delay(&self, handle: &Handle, delay_until: TimestampMs) -> Result<()> {
        self.ask("delay", json!({ "handle": self.handle(handle), "delay_until": delay_until })).await.map(drop)
    }

    async fn wait_children(&self, handle: &Handle) -> Result<()> {
        self.ask("wait_children", json!({ "handle": self.handle(handle) })).await.map(drop)
    }

    async fn report_usage(
        &self,
        handle: &Handle,
        budget: &BudgetId,
        dimensions: UsageDimensions,
    ) -> Result<ReportUsageResult> {
        let args = json!({
            "handle": self.handle(handle),
            "budget_id": budget,
            "input_tokens": dimensions.input_tokens,
            "output_tokens": dimensions.output_tokens,
            "wall_ms": dimensions.wall_ms,
            "custom": amounts(&dimensions.custom),
            "dedup_key": dimensions.dedup_key,
        });
        let answer = self.ask("report_usage", args).await?;
        decode::usage(&answer.outcome, &answer.body)
    }

    // ---- suspensions and signals ----

    async fn suspend(&self, handle: &Handle, args: SuspendArgs) -> Result<SuspendOutcome> {
        suspended(self.ask("suspend", suspension(&args, json!({ "handle": self.handle(handle) }))).await?)
    }

    async fn suspend_by_triple(
        &self,
        exec_id: ExecutionId,
        triple: LeaseFence,
        args: SuspendArgs,
    ) -> Result<SuspendOutcome> {
        let who = json!({ "execution_id": exec_id, "fence": triple });
        suspended(self.ask("suspend_by_triple", suspension(&args, who)).await?)
    }

    async fn create_waitpoint(
        &self,
        handle: &Handle,
        waitpoint_key: &str,
        expires_in: Duration,
    ) -> Result<PendingWaitpoint> {
        let args = json!({ "handle": self.handle(handle), "waitpoint_key": waitpoint_key, "expires_in_ms": expires_in.as_millis() as u64 });
        let made = self.ask("create_waitpoint", args).await?.body;
        Ok(PendingWaitpoint::new(
            get(&made, "waitpoint_id")?,
            WaitpointHmac::new(get::<String>(&made, "waitpoint_token")?),
        ))
    }

    async fn read_waitpoint_token(
        &self,
        partition: PartitionKey,
        waitpoint_id: &WaitpointId,
    ) -> Result<Option<String>> {
        let args = json!({ "partition": partition, "waitpoint_id": waitpoint_id });
        maybe(&self.ask("read_waitpoint_token", args).await?.body, "token")
    }

    async fn observe_signals(&self, handle: &Handle) -> Result<Vec<ResumeSignal>> {
        let (mut signals, mut after) = (Vec::new(), 0_u64);
        loop {
            let page =
                self.ask("observe_signals", json!({ "handle": self.handle(handle), "after": after })).await?.body;
            signals.extend(list(&page, "signals", decode::signal)?);
            after = page["next"].as_u64().unwrap_or(0);
            if after == 0 {
                return Ok(signals);
            }
        }
    }

    async fn deliver_signal(&self, args: DeliverSignalArgs) -> Result<DeliverSignalResult> {
        let given = json!({
            "has_dedup_ttl": args.dedup_ttl_ms.is_some(),
            "has_resume_delay": args.resume_delay_ms.is_some(),
            "payload": args.payload.as_deref().map(bytes),
        });
        accepted(self.ask("deliver_signal", with(&args, given)).await?)
    }

    async fn deliver_approval_signal(&self, args: DeliverApprovalSignalArgs) -> Result<DeliverSignalResult> {
        accepted(self.ask("deliver_approval_signal", with(&args, json!({ "signal_maxlen": args.maxlen }))).await?)
    }

    async fn resume_execution(&self, args: ResumeExecutionArgs) -> Result<ResumeExecutionResult> {
        self.ask("resume_execution", json!(args)).await?.tagged()
    }

    async fn list_suspended(
        &self,
        of: PartitionKey,
        cursor: Option<ExecutionId>,
        limit: usize,
    ) -> Result<ListSuspendedPage> {
        let page = self.ask("list_suspended", json!({ "partition": of, "cursor": cursor, "limit": limit })).await?.body;
        Ok(ListSuspendedPage::new(list(&page, "entries", decode::suspended)?, maybe(&page, "next_cursor")?))
    }

    async fn list_pending_waitpoints(&self, args: ListPendingWaitpointsArgs) -> Result<ListPendingWaitpointsResult> {
        let args =
            json!({ "execution_id": args.execution_id, "after": args.after, "limit": args.limit.unwrap_or(100) });
        let page = self.ask("list_pending_waitpoints", args).await?.body;
        let result = ListPendingWaitpointsResult::new(list(&page, "entries", decode::waitpoint)?);
        Ok(match maybe(&page, "next_cursor")? {
            Some(cursor) => result.with_next_cursor(cursor),
            None => result,
        })
    }

    async fn close_waitpoint(
        &self,
        _: Partition,
        execution_id: &ExecutionId,
        waitpoint_id: &str,
        _: TimestampMs,
    ) -> Result<()> {
        self.ask("close_waitpoint", json!({ "execution_id": execution_id, "waitpoint_id": waitpoint_id }))
            .await
            .map(drop)
    }

    async fn expire_suspension(&self, _: Partition, execution_id: &ExecutionId, _: TimestampMs) -> Result<()> {
        self.ask("expire_suspension", json!({ "execution_id": execution_id })).await.map(drop)
    }

    async fn seed_waitpoint_hmac_secret(&self, args: SeedWaitpointHmacSecretArgs) -> Result<SeedOutcome> {
        let answer =
            self.ask("seed_waitpoint_hmac_secret", json!({ "kid": args.kid, "secret_hex": args.secret_hex })).await?;
        let kid = get(&answer.body, "kid")?;
        Ok(match answer.outcome.as_str() {
            "Seeded" => SeedOutcome::Seeded { kid },
            _ => SeedOutcome::AlreadySeeded { kid, same_secret: get(&answer.body, "same_secret")? },
        })
    }

    async fn rotate_waitpoint_hmac_secret_all(
        &self,
        args: RotateWaitpointHmacSecretAllArgs,
    ) -> Result<RotateWaitpointHmacSecretAllResult> {
        let args = json!({ "new_kid": args.new_kid, "new_secret_hex": args.new_secret_hex, "grace_ms": args.grace_ms });
        let answer = self.ask("rotate_waitpoint_hmac_secret_all", args).await?;
        Ok(RotateWaitpointHmacSecretAllResult::new(list(&answer.body, "entries", decode::rotation)?))
    }

    // ---- claiming what is known ----

    async fn scan_eligible_executions(&self, args: ScanEligibleArgs) -> Result<Vec<ExecutionId>> {
        if let Some(claims) = &self.claims {
            return claims.next(&self.http, &args.lane_id).await.map(|id| id.into_iter().collect());
        }
        self.eligible.scan(&self.http, &args).await
    }

    async fn issue_claim_grant(&self, args: IssueClaimGrantArgs) -> Result<IssueClaimGrantOutcome> {
        if self.claims.as_ref().is_some_and(|claims| claims.has(&args.execution_id)) {
            return Ok(IssueClaimGrantOutcome::Granted { execution_id: args.execution_id });
        }
        let args = json!({
            "execution_id": args.execution_id,
            "lane_id": args.lane_id,
            "worker_id": args.worker_id,
            "worker_instance_id": args.worker_instance_id,
            "capability_hash": args.capability_hash,
            "route_snapshot_json": args.route_snapshot_json,
            "admission_summary": args.admission_summary,
            "worker_capabilities": args.worker_capabilities,
            "grant_ttl_ms": args.grant_ttl_ms,
        });
        let granted = self.ask("issue_claim_grant", args).await?.body;
        Ok(IssueClaimGrantOutcome::Granted { execution_id: get(&granted, "execution_id")? })
    }

    async fn claim_execution(&self, args: ClaimExecutionArgs) -> Result<ClaimExecutionResult> {
        if let Some(claimed) = self.claims.as_ref().and_then(|claims| claims.claimed(&args.execution_id)) {
            return claimed.map(ClaimExecutionResult::Claimed);
        }
        self.claim_granted("claim_execution", json!(args)).await.map(ClaimExecutionResult::Claimed)
    }

    async fn claim_resumed_execution(&self, args: ClaimResumedExecutionArgs) -> Result<ClaimResumedExecutionResult> {
        self.claim_granted("claim_resumed_execution", json!(args)).await.map(ClaimResumedExecutionResult::Claimed)
    }

    async fn claim_from_resume_grant(&self, token: ResumeToken) -> Result<Option<Handle>> {
        let args = json!({
            "execution_id": token.grant.execution_id,
            "lane_id": token.grant.lane_id,
            "grant_key": token.grant.grant_key,
            "worker_id": token.worker_id,
            "worker_instance_id": token.worker_instance_id,
            "lease_ttl_ms": token.lease_ttl_ms,
        });
        let answer = self.ask("claim_from_resume_grant", args).await?;
        if answer.is("None") { Ok(None) } else { decode::handle(&answer.body["handle"]).map(Some) }
    }

    async fn claim_for_worker(&self, args: ClaimForWorkerArgs) -> Result<ClaimForWorkerOutcome> {
        if let Some(claims) = self.claims.as_ref().filter(|claims| claims.is_asked_by(&args)) {
            let grant = claims.grant(&self.http, &args).await?;
            return Ok(grant.map_or(ClaimForWorkerOutcome::NoWork, ClaimForWorkerOutcome::Granted));
        }
        let args = json!({
            "lane_id": args.lane_id,
            "worker_id": args.worker_id,
            "worker_instance_id": args.worker_instance_id,
            "worker_capabilities": args.worker_capabilities,
            "grant_ttl_ms": args.grant_ttl_ms,
        });
        let answer = self.ask("claim_for_worker", args).await?;
        if answer.is("Granted") {
            granted(&answer.body).map(ClaimForWorkerOutcome::Granted)
        } else {
            Ok(ClaimForWorkerOutcome::NoWork)
        }
    }

    async fn issue_grant_and_claim(&self, args: IssueGrantAndClaimArgs) -> Result<ClaimGrantOutcome> {
        let claimed = self.ask("issue_grant_and_claim", json!(args)).await?.body;
        Ok(ClaimGrantOutcome::new(
            get(&claimed, "lease_id")?,
            get(&claimed, "lease_epoch")?,
            get(&claimed, "attempt_index")?,
        ))
    }

    async fn issue_reclaim_grant(&self, args: IssueReclaimGrantArgs) -> Result<IssueReclaimGrantOutcome> {
        let answer = self.ask("issue_reclaim_grant", json!(args)).await?;
        let body = &answer.body;
        let execution_id = get(body, "execution_id")?;
        Ok(match answer.outcome.as_str() {
            "Granted" => IssueReclaimGrantOutcome::Granted(ReclaimGrant::new(
                execution_id,
                get(body, "partition_key")?,
                get(body, "grant_key")?,
                get(body, "expires_at_ms")?,
                get(body, "lane_id")?,
            )),
            "ReclaimCapExceeded" => IssueReclaimGrantOutcome::ReclaimCapExceeded {
                execution_id,
                reclaim_count: get(body, "reclaim_count")?,
            },
            _ => IssueReclaimGrantOutcome::NotReclaimable { execution_id, detail: get(body, "detail")? },
        })
    }

    async fn reclaim_execution(&self, args: ReclaimExecutionArgs) -> Result<ReclaimExecutionOutcome> {
        let cap = json!({ "has_max_reclaim_count": args.max_reclaim_count.is_some() });
        let answer = self.ask("reclaim_execution", with(&args, cap)).await?;
        let body = &answer.body;
        let execution_id = args.execution_id;
        Ok(match answer.outcome.as_str() {
            "Claimed" => ReclaimExecutionOutcome::Claimed(decode::handle(&body["claimed"]["handle"])?),
            "ReclaimCapExceeded" => {
                ReclaimExecutionOutcome::ReclaimCapExceeded { execution_id, reclaim_count: get(body, "reclaim_count")? }
            }
            "GrantNotFound" => ReclaimExecutionOutcome::GrantNotFound { execution_id },
            _ => ReclaimExecutionOutcome::NotReclaimable { execution_id, detail: get(body, "detail")? },
        })
    }

    // ---- executions ----

    async fn create_execution(&self, mut args: CreateExecutionArgs) -> Result<CreateExecutionResult> {
        // Taken out, because `with` would first turn each byte into a JSON number.
        let own = json!({
            "input_payload": bytes(&std::mem::take(&mut args.input_payload)),
            "policy": args.policy.as_ref().map(text),
            "deadline_at": args.execution_deadline_at,
        });
        let answer = self.ask("create_execution", with(&args, own)).await?;
        let execution_id = get(&answer.body, "execution_id")?;
        Ok(match answer.outcome.as_str() {
            "Created" => {
                CreateExecutionResult::Created { execution_id, public_state: get(&answer.body, "public_state")? }
            }
            _ => CreateExecutionResult::Duplicate { execution_id },
        })
    }

    async fn describe_execution(&self, id: &ExecutionId) -> Result<Option<ExecutionSnapshot>> {
        let answer = self.ask("describe_execution", json!({ "execution_id": id })).await?;
        if answer.is("None") { Ok(None) } else { decode::execution(&answer.body["execution"]).map(Some) }
    }

    async fn read_execution_context(&self, execution_id: &ExecutionId) -> Result<ExecutionContext> {
        if let Some(context) = self.claims.as_ref().and_then(|claims| claims.context(execution_id)) {
            return context;
        }
        decode::context(&self.ask("read_execution_context", json!({ "execution_id": execution_id })).await?.body)
    }

    async fn read_execution_info(&self, id: &ExecutionId) -> Result<Option<ExecutionInfo>> {
        let answer = self.ask("read_execution_info", json!({ "execution_id": id })).await?;
        if answer.is("None") { Ok(None) } else { decode::info(answer.body).map(Some) }
    }

    async fn read_execution_state(&self, id: &ExecutionId) -> Result<Option<PublicState>> {
        let answer = self.ask("read_execution_state", json!({ "execution_id": id })).await?;
        if answer.is("None") { Ok(None) } else { get(&answer.body, "public_state").map(Some) }
    }

    async fn read_current_attempt_index(&self, execution_id: &ExecutionId) -> Result<AttemptIndex> {
        get(&self.ask("read_current_attempt_index", json!({ "execution_id": execution_id })).await?.body, "index")
    }

    async fn read_total_attempt_count(&self, execution_id: &ExecutionId) -> Result<AttemptIndex> {
        if let Some(attempt) = self.claims.as_ref().and_then(|claims| claims.attempt(execution_id)) {
            return attempt;
        }
        get(&self.ask("read_total_attempt_count", json!({ "execution_id": execution_id })).await?.body, "count")
    }

    async fn get_execution_result(&self, id: &ExecutionId) -> Result<Option<Vec<u8>>> {
        let answer = self.ask("get_execution_result", json!({ "execution_id": id })).await?;
        if answer.is("None") { Ok(None) } else { octets(&answer.body, "payload").map(Some) }
    }

    async fn get_execution_namespace(&self, execution_id: &ExecutionId) -> Result<Option<String>> {
        maybe(&self.ask("get_execution_namespace", json!({ "execution_id": execution_id })).await?.body, "namespace")
    }

    async fn read_exec_core_fields(
        &self,
        of: Partition,
        execution_id: &ExecutionId,
        fields: &[&str],
    ) -> Result<HashMap<String, Option<String>>> {
        let args = json!({ "partition": partition(of), "execution_id": execution_id, "names": fields });
        let found: HashMap<String, String> = get(&self.ask("read_exec_core_fields", args).await?.body, "fields")?;
        Ok(fields.iter().map(|name| ((*name).to_owned(), found.get(*name).cloned())).collect())
    }

    async fn list_executions(
        &self,
        of: PartitionKey,
        cursor: Option<ExecutionId>,
        limit: usize,
    ) -> Result<ListExecutionsPage> {
        let page =
            self.ask("list_executions", json!({ "partition": of, "cursor": cursor, "limit": limit })).await?.body;
        Ok(ListExecutionsPage::new(
            list(&page, "executions", |e| get(e, "execution_id"))?,
            maybe(&page, "next_cursor")?,
        ))
    }

    async fn cancel_execution(&self, args: CancelExecutionArgs) -> Result<CancelExecutionResult> {
        let fence = match (&args.lease_id, &args.lease_epoch, &args.attempt_id) {
            (None, None, None) => Value::Null,
            (lease_id, lease_epoch, attempt_id) => {
                json!({ "lease_id": lease_id, "lease_epoch": lease_epoch, "attempt_id": attempt_id })
            }
        };
        self.ask("cancel_execution", with(&args, json!({ "fence": fence }))).await?.tagged()
    }

    async fn complete_execution(&self, mut args: CompleteExecutionArgs) -> Result<CompleteExecutionResult> {
        let own =
            json!({ "has_attempt_index": true, "result_payload": args.result_payload.take().as_deref().map(bytes) });
        self.ask("complete_execution", with(&args, own)).await?.tagged()
    }

    async fn fail_execution(&self, args: FailExecutionArgs) -> Result<FailExecutionResult> {
        let answer = self.ask("fail_execution", with(&args, json!({ "has_attempt_index": true }))).await?;
        if answer.is("TerminalFailed") { Ok(FailExecutionResult::TerminalFailed) } else { answer.tagged() }
    }

    async fn renew_lease(&self, args: RenewLeaseArgs) -> Result<RenewLeaseResult> {
        let renewed = self.http.renew("renew_lease", with(&args, json!({ "has_attempt_index": true }))).await?.body;
        Ok(RenewLeaseResult::Renewed { expires_at: get(&renewed, "expires_at_ms")? })
    }

    async fn change_priority(&self, args: ChangePriorityArgs) -> Result<ChangePriorityResult> {
        self.ask("change_priority", json!(args)).await?.tagged()
    }

    async fn replay_execution(&self, args: ReplayExecutionArgs) -> Result<ReplayExecutionResult> {
        self.ask("replay_execution", json!(args)).await?.tagged()
    }

    async fn revoke_lease(&self, args: RevokeLeaseArgs) -> Result<RevokeLeaseResult> {
        let answer = self.ask("revoke_lease", json!(args)).await?;
        if answer.is("Revoked") {
            let lease_epoch: LeaseEpoch = get(&answer.body, "lease_epoch")?;
            return Ok(RevokeLeaseResult::Revoked {
                lease_id: get(&answer.body, "lease_id")?,
                lease_epoch: lease_epoch.to_string(),
            });
        }
        Ok(RevokeLeaseResult::AlreadySatisfied { reason: get(&answer.body, "reason")? })
    }

    async fn expire_execution(
        &self,
        _: Partition,
        execution_id: &ExecutionId,
        phase: ExpirePhase,
        _: TimestampMs,
    ) -> Result<()> {
        self.ask("expire_execution", json!({ "execution_id": execution_id, "phase": phase.as_str() })).await.map(drop)
    }

    async fn mark_lease_expired_if_due(&self, _: Partition, execution_id: &ExecutionId) -> Result<()> {
        self.ask("mark_lease_expired_if_due", json!({ "execution_id": execution_id })).await.map(drop)
    }

    async fn promote_delayed(
        &self,
        _: Partition,
        _: &LaneId,
        execution_id: &ExecutionId,
        _: TimestampMs,
    ) -> Result<()> {
        self.ask("promote_delayed", json!({ "execution_id": execution_id })).await.map(drop)
    }

    async fn trim_retention(
        &self,
        of: Partition,
        lane_id: &LaneId,
        retention_ms: u64,
        _: TimestampMs,
        batch_size: u32,
        filter: &ScannerFilter,
    ) -> Result<u32> {
        let args = json!({ "partition": partition(of), "lane_id": lane_id, "retention_ms": retention_ms });
        let (mut args, mut removed) = (filtered(args, filter), 0);
        while removed < batch_size {
            let most = (batch_size - removed).min(LARGEST_TRIM);
            args["batch_size"] = json!(most);
            let count: u32 = get(&self.ask("trim_retention", args.clone()).await?.body, "count")?;
            removed += count;
            if count < most {
                break;
            }
        }
        Ok(removed)
    }

    // ---- tags ----

    async fn set_execution_tag(&self, execution_id: &ExecutionId, key: &str, value: &str) -> Result<()> {
        self.ask("set_execution_tag", json!({ "execution_id": execution_id, "key": key, "value": value }))
            .await
            .map(drop)
    }

    async fn get_execution_tag(&self, execution_id: &ExecutionId, key: &str) -> Result<Option<String>> {
        let answer = self.ask("get_execution_tag", json!({ "execution_id": execution_id, "key": key })).await?;
        if answer.is("None") { Ok(None) } else { get(&answer.body, "value").map(Some) }
    }

    async fn set_flow_tag(&self, flow_id: &FlowId, key: &str, value: &str) -> Result<()> {
        self.ask("set_flow_tag", json!({ "flow_id": flow_id, "key": key, "value": value })).await.map(drop)
    }

    async fn get_flow_tag(&self, flow_id: &FlowId, key: &str) -> Result<Option<String>> {
        let answer = self.ask("get_flow_tag", json!({ "flow_id": flow_id, "key": key })).await?;
        if answer.is("None") { Ok(None) } else { get(&answer.body, "value").map(Some) }
    }

    // ---- streams ----

    async fn read_stream(
        &self,
        execution_id: &ExecutionId,
        attempt_index: AttemptIndex,
        from: StreamCursor,
        to: StreamCursor,
        count_limit: u64,
    ) -> Result<StreamFrames> {
        let args = json!({ "execution_id": execution_id, "attempt_index": attempt_index, "from": from, "to": to, "count_limit": count_limit });
        decode::frames(&self.ask("read_stream", args).await?.body)
    }

    async fn tail_stream(
        &self,
        execution_id: &ExecutionId,
        attempt_index: AttemptIndex,
        after: StreamCursor,
        block_ms: u64,
        count_limit: u64,
        visibility: TailVisibility,
    ) -> Result<StreamFrames> {
        let visibility = if visibility == TailVisibility::All { "all" } else { visibility.wire_str() };
        let mut args = json!({
            "execution_id": execution_id,
            "attempt_index": attempt_index,
            "after": after,
            "count_limit": count_limit,
            "visibility": visibility,
        });
        let began = Instant::now();
        loop {
            let (wait, is_last) = part_of(Duration::from_millis(block_ms), began, LONGEST_POLL);
            args["block_ms"] = json!(millis(wait));
            let found = decode::frames(&self.http.wait("tail_stream", args.clone(), wait).await?.body)?;
            if is_last || !found.frames.is_empty() || found.closed_at.is_some() {
                return Ok(found);
            }
        }
    }

    async fn read_summary(
        &self,
        execution_id: &ExecutionId,
        attempt_index: AttemptIndex,
    ) -> Result<Option<SummaryDocument>> {
        let answer =
            self.ask("read_summary", json!({ "execution_id": execution_id, "attempt_index": attempt_index })).await?;
        if answer.is("None") { Ok(None) } else { decode::summary(&answer.body).map(Some) }
    }

    // ---- flows ----

    async fn create_flow(&self, args: CreateFlowArgs) -> Result<CreateFlowResult> {
        self.ask("create_flow", json!(args)).await?.tagged()
    }

    async fn add_execution_to_flow(&self, args: AddExecutionToFlowArgs) -> Result<AddExecutionToFlowResult> {
        let answer = self.ask("add_execution_to_flow", json!(args)).await?;
        let (execution_id, count) = (get(&answer.body, "execution_id")?, get(&answer.body, "node_count")?);
        Ok(match answer.outcome.as_str() {
            "Added" => AddExecutionToFlowResult::Added { execution_id, new_node_count: count },
            _ => AddExecutionToFlowResult::AlreadyMember { execution_id, node_count: count },
        })
    }

    async fn stage_dependency_edge(&self, args: StageDependencyEdgeArgs) -> Result<StageDependencyEdgeResult> {
        match self.ask("stage_dependency_edge", json!(args)).await {
            Ok(answer) => answer.tagged(),
            Err(EngineError::Conflict(ConflictKind::DependencyAlreadyExists { existing })) => {
                let existing = self.describe_edge(&args.flow_id, &existing.edge_id).await?.unwrap_or(existing);
                Err(EngineError::Conflict(ConflictKind::DependencyAlreadyExists { existing }))
            }
            Err(error) => Err(error),
        }
    }

    async fn apply_dependency_to_child(
        &self,
        args: ApplyDependencyToChildArgs,
    ) -> Result<ApplyDependencyToChildResult> {
        let answer = self.ask("apply_dependency_to_child", json!(args)).await?;
        if answer.is("Applied") { answer.tagged() } else { Ok(ApplyDependencyToChildResult::AlreadyApplied) }
    }

    async fn set_edge_group_policy(
        &self,
        flow_id: &FlowId,
        downstream_execution_id: &ExecutionId,
        policy: EdgeDependencyPolicy,
    ) -> Result<SetEdgeGroupPolicyResult> {
        let args =
            json!({ "flow_id": flow_id, "downstream_execution_id": downstream_execution_id, "policy": text(&policy) });
        let answer = self.ask("set_edge_group_policy", args).await?;
        Ok(if answer.is("AlreadySet") { SetEdgeGroupPolicyResult::AlreadySet } else { SetEdgeGroupPolicyResult::Set })
    }

    async fn resolve_dependency(&self, args: ResolveDependencyArgs) -> Result<ResolveDependencyOutcome> {
        let args = json!({
            "flow_id": args.flow_id,
            "edge_id": args.edge_id,
            "downstream_execution_id": args.downstream_execution_id,
            "upstream_execution_id": args.upstream_execution_id,
            "upstream_outcome": args.upstream_outcome,
        });
        self.ask("resolve_dependency", args).await?.tagged::<ResolveDependencyResult>().map(Into::into)
    }

    async fn cascade_completion(&self, payload: &CompletionPayload) -> Result<CascadeOutcome> {
        let args = json!({
            "execution_id": payload.execution_id,
            "outcome": payload.outcome,
            "payload": payload.payload_bytes.as_deref().map(bytes),
            "produced_at_ms": payload.produced_at_ms,
            "flow_id": payload.flow_id,
        });
        let done = self.ask("cascade_completion", args).await?.body;
        Ok(CascadeOutcome::synchronous(get(&done, "resolved")?, get(&done, "cascaded_children")?))
    }

    async fn evaluate_flow_eligibility(
        &self,
        args: EvaluateFlowEligibilityArgs,
    ) -> Result<EvaluateFlowEligibilityResult> {
        let status = get(&self.ask("evaluate_flow_eligibility", json!(args)).await?.body, "status")?;
        Ok(EvaluateFlowEligibilityResult::Status { status })
    }

    async fn cancel_flow(
        &self,
        id: &FlowId,
        policy: CancelFlowPolicy,
        wait: CancelFlowWait,
    ) -> Result<CancelFlowResult> {
        let policy = match policy {
            CancelFlowPolicy::FlowOnly => "flow_only",
            CancelFlowPolicy::CancelPending => "cancel_pending",
            _ => "cancel_all",
        };
        let (how, patience) = match wait {
            CancelFlowWait::WaitTimeout(limit) => ("wait_timeout", limit),
            CancelFlowWait::WaitIndefinite => ("wait_timeout", Duration::MAX),
            _ => ("no_wait", Duration::ZERO),
        };
        let began = Instant::now();
        let answer = loop {
            let (wait, is_last) = part_of(patience, began, LONGEST_CANCEL);
            let args = json!({ "flow_id": id, "cancellation_policy": policy, "wait": how, "timeout_ms": millis(wait) });
            match self.http.wait("cancel_flow", args, wait).await {
                Err(EngineError::Timeout { .. }) if !is_last => {}
                Err(EngineError::Timeout { op, .. }) => return Err(EngineError::Timeout { op, elapsed: patience }),
                answer => break answer?,
            }
        };
        let cancellation_policy = get(&answer.body, "cancellation_policy")?;
        let member_execution_ids = decode::members(&answer.body, "member_execution_ids")?;
        Ok(match answer.outcome.as_str() {
            "CancellationScheduled" => CancelFlowResult::CancellationScheduled {
                cancellation_policy,
                member_count: get(&answer.body, "member_count")?,
                member_execution_ids,
            },
            "PartiallyCancelled" => CancelFlowResult::PartiallyCancelled {
                cancellation_policy,
                member_execution_ids,
                failed_member_execution_ids: decode::members(&answer.body, "failed_member_execution_ids")?,
            },
            _ => CancelFlowResult::Cancelled { cancellation_policy, member_execution_ids },
        })
    }

    async fn cancel_flow_header(&self, args: CancelFlowArgs) -> Result<CancelFlowHeader> {
        let answer = self.ask("cancel_flow_header", json!(args)).await?;
        let member_execution_ids = decode::members(&answer.body, "member_execution_ids")?;
        Ok(if answer.is("AlreadyTerminal") {
            CancelFlowHeader::AlreadyTerminal {
                stored_cancellation_policy: word(&answer.body, "cancellation_policy")?,
                stored_cancel_reason: maybe(&answer.body, "cancel_reason")?,
                member_execution_ids,
            }
        } else {
            CancelFlowHeader::Cancelled {
                cancellation_policy: get(&answer.body, "cancellation_policy")?,
                member_execution_ids,
            }
        })
    }

    async fn ack_cancel_member(&self, flow_id: &FlowId, execution_id: &ExecutionId) -> Result<()> {
        self.ask("ack_cancel_member", json!({ "flow_id": flow_id, "execution_id": execution_id })).await.map(drop)
    }

    async fn describe_flow(&self, id: &FlowId) -> Result<Option<FlowSnapshot>> {
        let answer = self.ask("describe_flow", json!({ "flow_id": id })).await?;
        if answer.is("None") { Ok(None) } else { decode::flow(&answer.body["flow"]).map(Some) }
    }

    async fn list_flows(&self, of: PartitionKey, cursor: Option<FlowId>, limit: usize) -> Result<ListFlowsPage> {
        let page = self.ask("list_flows", json!({ "partition": of, "cursor": cursor, "limit": limit })).await?.body;
        Ok(ListFlowsPage::new(list(&page, "flows", decode::flow_summary)?, maybe(&page, "next_cursor")?))
    }

    async fn list_edges(&self, flow_id: &FlowId, direction: EdgeDirection) -> Result<Vec<EdgeSnapshot>> {
        let way = match direction {
            EdgeDirection::Outgoing { .. } => "outgoing",
            EdgeDirection::Incoming { .. } => "incoming",
        };
        let mut args = json!({ "flow_id": flow_id, "direction": way, "execution_id": direction.subject() });
        let mut edges = Vec::new();
        loop {
            let page = self.ask("list_edges", args.clone()).await?.body;
            edges.extend(list(&page, "edges", decode::edge)?);
            match maybe::<String>(&page, "next_cursor")? {
                Some(cursor) => args["cursor"] = json!(cursor),
                None => return Ok(edges),
            }
        }
    }

    async fn describe_edge(&self, flow_id: &FlowId, edge_id: &EdgeId) -> Result<Option<EdgeSnapshot>> {
        let answer = self.ask("describe_edge", json!({ "flow_id": flow_id, "edge_id": edge_id })).await?;
        if answer.is("None") { Ok(None) } else { decode::edge(&answer.body["edge"]).map(Some) }
    }

    async fn resolve_execution_flow_id(&self, eid: &ExecutionId) -> Result<Option<FlowId>> {
        maybe(&self.ask("resolve_execution_flow_id", json!({ "execution_id": eid })).await?.body, "flow_id")
    }

    async fn drain_sibling_cancel_group(
        &self,
        of: Partition,
        flow_id: &FlowId,
        downstream_eid: &ExecutionId,
    ) -> Result<()> {
        let args =
            json!({ "flow_partition": partition(of), "flow_id": flow_id, "downstream_execution_id": downstream_eid });
        self.ask("drain_sibling_cancel_group", args).await.map(drop)
    }

    async fn reconcile_sibling_cancel_group(
        &self,
        of: Partition,
        flow_id: &FlowId,
        downstream_eid: &ExecutionId,
    ) -> Result<SiblingCancelReconcileAction> {
        let args =
            json!({ "flow_partition": partition(of), "flow_id": flow_id, "downstream_execution_id": downstream_eid });
        Ok(match self.ask("reconcile_sibling_cancel_group", args).await?.outcome.as_str() {
            "SremmedStale" => SiblingCancelReconcileAction::SremmedStale,
            "CompletedDrain" => SiblingCancelReconcileAction::CompletedDrain,
            _ => SiblingCancelReconcileAction::NoOp,
        })
    }

    async fn project_flow_summary(&self, of: Partition, flow_id: &FlowId, _: TimestampMs) -> Result<bool> {
        let args = json!({ "partition": partition(of), "flow_id": flow_id });
        get(&self.ask("project_flow_summary", args).await?.body, "written")
    }

    // ---- admission ----

    async fn block_route(&self, args: BlockRouteArgs) -> Result<BlockRouteOutcome> {
        let question = json!({
            "execution_id": args.execution_id,
            "lane_id": args.lane_id,
            "reason_code": args.reason_code,
            "reason_detail": args.reason_detail,
        });
        let answer = self.ask("block_route", question).await?;
        Ok(match maybe(&answer.body, "message")? {
            Some(message) => BlockRouteOutcome::LuaRejected { message },
            None => BlockRouteOutcome::Blocked { execution_id: args.execution_id },
        })
    }

    async fn block_execution_for_admission(
        &self,
        args: BlockExecutionForAdmissionArgs,
    ) -> Result<BlockExecutionForAdmissionOutcome> {
        let question = json!({
            "execution_id": args.execution_id,
            "lane_id": args.lane_id,
            "reason": args.reason.reason_code(),
            "reason_detail": args.reason_detail,
        });
        let answer = self.ask("block_execution_for_admission", question).await?;
        Ok(match maybe(&answer.body, "message")? {
            Some(message) => BlockExecutionForAdmissionOutcome::LuaRejected { message },
            None => BlockExecutionForAdmissionOutcome::Blocked { execution_id: args.execution_id, reason: args.reason },
        })
    }

    async fn unblock_execution(
        &self,
        _: Partition,
        _: &LaneId,
        execution_id: &ExecutionId,
        expected_blocking_reason: &str,
        _: TimestampMs,
    ) -> Result<()> {
        let args = json!({ "execution_id": execution_id, "expected_blocking_reason": expected_blocking_reason });
        self.ask("unblock_execution", args).await.map(drop)
    }

    async fn check_admission(
        &self,
        quota_policy_id: &QuotaPolicyId,
        dimension: &str,
        args: CheckAdmissionArgs,
    ) -> Result<CheckAdmissionResult> {
        let answer = self
            .ask("check_admission", with(args, json!({ "quota_policy_id": quota_policy_id, "dimension": dimension })))
            .await?;
        Ok(match answer.outcome.as_str() {
            "Admitted" => CheckAdmissionResult::Admitted,
            "AlreadyAdmitted" => CheckAdmissionResult::AlreadyAdmitted,
            "RateExceeded" => {
                CheckAdmissionResult::RateExceeded { retry_after_ms: get(&answer.body, "retry_after_ms")? }
            }
            "ConcurrencyExceeded" => CheckAdmissionResult::ConcurrencyExceeded,
            other => return Err(unreadable(&other)),
        })
    }

    async fn release_admission(&self, args: ReleaseAdmissionArgs) -> Result<ReleaseAdmissionResult> {
        self.ask("release_admission", json!(args)).await.map(|_| ReleaseAdmissionResult::Released)
    }

    async fn create_quota_policy(&self, args: CreateQuotaPolicyArgs) -> Result<CreateQuotaPolicyResult> {
        self.ask("create_quota_policy", json!(args)).await?.tagged()
    }

    async fn read_quota_policy_limits(&self, quota_policy_id: &QuotaPolicyId) -> Result<Option<QuotaPolicyLimits>> {
        let answer = self.ask("read_quota_policy_limits", json!({ "quota_policy_id": quota_policy_id })).await?;
        if answer.is("None") {
            return Ok(None);
        }
        serde_json::from_value(answer.body).map(Some).map_err(|e| unreadable(&e))
    }

    // ---- budgets ----

    async fn create_budget(&self, args: CreateBudgetArgs) -> Result<CreateBudgetResult> {
        let limit = |of: &[u64], i: usize| of.get(i).copied().unwrap_or(0);
        let limits: Value = (args.dimensions.iter().enumerate())
            .map(|(i, dimension)| {
                json!({
                    "dimension": dimension,
                    "hard_limit": limit(&args.hard_limits, i),
                    "soft_limit": limit(&args.soft_limits, i),
                })
            })
            .collect();
        self.ask("create_budget", with(&args, json!({ "limits": limits }))).await?.tagged()
    }

    async fn reset_budget(&self, args: ResetBudgetArgs) -> Result<ResetBudgetResult> {
        self.ask("reset_budget", json!(args)).await?.tagged()
    }

    async fn get_budget_status(&self, id: &BudgetId) -> Result<BudgetStatus> {
        decode::budget(&self.ask("get_budget_status", json!({ "budget_id": id })).await?.body)
    }

    async fn read_budget_usage_and_limits(&self, budget_id: &BudgetId) -> Result<BudgetUsageAndLimits> {
        let mut answer = self.ask("read_budget_usage_and_limits", json!({ "budget_id": budget_id })).await?.body;
        for amount in answer["usage"].as_object_mut().into_iter().flat_map(|u| u.values_mut()) {
            *amount = json!(amount.as_str().and_then(|n| n.parse::<u64>().ok()));
        }
        serde_json::from_value(answer).map_err(|e| unreadable(&e))
    }

    async fn report_usage_admin(&self, budget: &BudgetId, args: ReportUsageAdminArgs) -> Result<ReportUsageResult> {
        let deltas = amounts(args.dimensions.iter().zip(&args.deltas));
        let args = json!({ "budget_id": budget, "deltas": deltas, "dedup_key": args.dedup_key });
        let answer = self.ask("report_usage_admin", args).await?;
        decode::usage(&answer.outcome, &answer.body)
    }

    async fn record_spend(&self, args: RecordSpendArgs) -> Result<ReportUsageResult> {
        let answer = self.ask("record_spend", with(&args, json!({ "deltas": amounts(&args.deltas) }))).await?;
        decode::usage(&answer.outcome, &answer.body)
    }

    async fn release_budget(&self, args: ReleaseBudgetArgs) -> Result<()> {
        self.ask("release_budget", json!(args)).await.map(drop)
    }

    // ---- lanes, workers, leases ----

    async fn list_lanes(&self, cursor: Option<LaneId>, limit: usize) -> Result<ListLanesPage> {
        let page = self.ask("list_lanes", json!({ "cursor": cursor, "limit": limit })).await?.body;
        Ok(ListLanesPage::new(list(&page, "lanes", |lane| get(lane, "lane_id"))?, maybe(&page, "next_cursor")?))
    }

    async fn register_worker(&self, args: RegisterWorkerArgs) -> Result<RegisterWorkerOutcome> {
        let args = json!({
            "worker_id": args.worker_id,
            "worker_instance_id": args.worker_instance_id,
            "lanes": args.lanes,
            "capabilities": args.capabilities,
            "liveness_ttl_ms": args.liveness_ttl_ms,
            "namespace": args.namespace,
        });
        let answer = self.ask("register_worker", args).await?;
        Ok(if answer.is("Refreshed") { RegisterWorkerOutcome::Refreshed } else { RegisterWorkerOutcome::Registered })
    }

    async fn heartbeat_worker(&self, args: HeartbeatWorkerArgs) -> Result<HeartbeatWorkerOutcome> {
        let args = json!({ "worker_instance_id": args.worker_instance_id, "namespace": args.namespace });
        let answer = self.ask("heartbeat_worker", args).await?;
        if answer.is("NotRegistered") {
            return Ok(HeartbeatWorkerOutcome::NotRegistered);
        }
        Ok(HeartbeatWorkerOutcome::Refreshed { next_expiry_ms: get(&answer.body, "next_expiry_ms")? })
    }

    async fn mark_worker_dead(&self, args: MarkWorkerDeadArgs) -> Result<MarkWorkerDeadOutcome> {
        let args = json!({ "worker_instance_id": args.worker_instance_id, "namespace": args.namespace, "reason": args.reason });
        let answer = self.ask("mark_worker_dead", args).await?;
        Ok(if answer.is("NotRegistered") {
            MarkWorkerDeadOutcome::NotRegistered
        } else {
            MarkWorkerDeadOutcome::Marked
        })
    }

    async fn list_workers(&self, args: ListWorkersArgs) -> Result<ListWorkersResult> {
        let args = json!({ "namespace": args.namespace, "after": args.after, "limit": args.limit.unwrap_or(1000) });
        let page = self.ask("list_workers", args).await?.body;
        Ok(ListWorkersResult::new(list(&page, "workers", decode::worker)?, maybe(&page, "cursor")?))
    }

    async fn list_expired_leases(&self, args: ListExpiredLeasesArgs) -> Result<ListExpiredLeasesResult> {
        let after = args.after.as_ref();
        let args = json!({
            "as_of": args.as_of,
            "after_expires_at_ms": after.map(|c| c.expires_at_ms),
            "after_execution_id": after.map(|c| &c.execution_id),
            "limit": args.limit.unwrap_or(LIST_EXPIRED_LEASES_DEFAULT_LIMIT),
            "max_partitions_per_call": args.max_partitions_per_call.unwrap_or(LIST_EXPIRED_LEASES_DEFAULT_MAX_PARTITIONS),
            "namespace": args.namespace,
        });
        let page = self.ask("list_expired_leases", args).await?.body;
        let cursor = match (time(&page["cursor"], "expires_at_ms"), maybe(&page["cursor"], "execution_id")?) {
            (Some(at), Some(id)) => Some(ExpiredLeasesCursor::new(at, id)),
            _ => None,
        };
        Ok(ListExpiredLeasesResult::new(list(&page, "entries", decode::expired_lease)?, cursor))
    }

    // ---- subscriptions ----

    async fn subscribe_lease_history(
        &self,
        cursor: EventCursor,
        filter: &ScannerFilter,
    ) -> Result<LeaseHistorySubscription> {
        events::subscribe(&self.http, "subscribe_lease_history", &cursor, filter, events::lease).await
    }

    async fn subscribe_completion(
        &self,
        cursor: EventCursor,
        filter: &ScannerFilter,
    ) -> Result<CompletionSubscription> {
        events::subscribe(&self.http, "subscribe_completion", &cursor, filter, events::completion).await
    }

    async fn subscribe_signal_delivery(
        &self,
        cursor: EventCursor,
        filter: &ScannerFilter,
    ) -> Result<SignalDeliverySubscription> {
        events::subscribe(&self.http, "subscribe_signal_delivery", &cursor, filter, events::signal).await
    }

    async fn subscribe_instance_tags(&self, cursor: EventCursor) -> Result<InstanceTagSubscription> {
        events::subscribe(&self.http, "subscribe_instance_tags", &cursor, &ScannerFilter::NOOP, events::tag).await
    }

    // ---- the engine itself ----

    async fn reconcile_execution_index(
        &self,
        of: Partition,
        lanes: &[LaneId],
        filter: &ScannerFilter,
    ) -> Result<ReconcileCounts> {
        let args = json!({ "partition": partition(of), "lane_ids": lanes });
        self.reconcile("reconcile_execution_index", filtered(args, filter)).await
    }

    async fn reconcile_budget_counters(&self, of: Partition, _: TimestampMs) -> Result<ReconcileCounts> {
        self.reconcile("reconcile_budget_counters", json!({ "partition": partition(of) })).await
    }

    async fn reconcile_quota_counters(&self, of: Partition, _: TimestampMs) -> Result<ReconcileCounts> {
        self.reconcile("reconcile_quota_counters", json!({ "partition": partition(of) })).await
    }

    async fn ping(&self) -> Result<()> {
        self.ask("ping", json!({})).await.map(drop)
    }

    async fn server_time_ms(&self) -> Result<u64> {
        get(&self.ask("server_time_ms", json!({})).await?.body, "now_ms")
    }

    async fn prepare(&self) -> Result<PrepareOutcome> {
        let answer = self.ask("prepare", json!({})).await?;
        Ok(match maybe::<String>(&answer.body, "description")? {
            Some(description) => PrepareOutcome::applied(description),
            None => PrepareOutcome::NoOp,
        })
    }

    fn backend_label(&self) -> &'static str {
        self.capabilities.identity.family
    }

    fn as_any(&self) -> &(dyn Any + 'static) {
        self
    }

    fn capabilities(&self) -> Capabilities {
        self.capabilities
    }
}
