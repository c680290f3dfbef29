//! An engine: where it is, and what it can do.

use std::path::Path;
use std::sync::Arc;

use ff_core::EngineError;
use ff_core::capability::{BackendIdentity, Capabilities, Supports, Version};
use serde_json::{Value, json};

use crate::claims::Claims;
use crate::eligible::Eligible;
use crate::http::{Answer, Http};
use crate::server::FileServer;

/// A connection to FlowFabric, on a SQLite file or through an `ff-server`. Create one with [`open`] or [`connect`].
///
/// It implements [`EngineBackend`](ff_core::engine_backend::EngineBackend) and
/// [`CompletionBackend`](ff_core::completion_backend::CompletionBackend).
pub struct Engine {
    pub(crate) http: Http,
    pub(crate) capabilities: Capabilities,
    pub(crate) eligible: Eligible,
    pub(crate) claims: Option<Claims>,
}

/// Connects to a running `ff-server` at `http[s]://HOST[:PORT][/PREFIX]`, using the token in `FF_API_TOKEN` if it is set.
///
/// A URL without a port means the default port of its scheme. The default port of `ff-server` is 9090.
///
/// For `https`, the client trusts the system's certificate authorities, or the ones in the PEM file that `FF_TLS_CA`
/// names. It honors `HTTPS_PROXY` and `NO_PROXY`. If the proxy fails, so does the call.
///
/// ```no_run
/// # async fn example() -> Result<(), ff_core::EngineError> {
/// use ff_core::engine_backend::EngineBackend;
/// let engine = flowfabric::connect("http://127.0.0.1:9090").await?;
/// println!("{} ms", engine.server_time_ms().await?);
/// # Ok(()) }
/// ```
pub async fn connect(url: &str) -> Result<Arc<Engine>, EngineError> {
    let token = std::env::var("FF_API_TOKEN").ok().filter(|token| !token.is_empty());
    Engine::new(Http::to_url(url, token)?).await
}

/// Like [`connect`], but with an explicit API token.
pub async fn connect_with_token(url: &str, token: impl Into<String>) -> Result<Arc<Engine>, EngineError> {
    Engine::new(Http::to_url(url, Some(token.into()))?).await
}

/// Opens a SQLite store, creating the file if it does not exist.
///
/// If another process already serves the file, this connects to it. Otherwise it starts an embedded `ff-server`, which
/// stops when the last program closes the file. The executable is the one that `FF_SERVER` names, the one next to your
/// program, or the first one in `PATH`.
///
/// ```no_run
/// # async fn example() -> Result<(), ff_core::EngineError> {
/// let engine = flowfabric::open("shop.db").await?;
/// let found = engine.call("query_executions", serde_json::json!({ "limit": 10 })).await?;
/// println!("{}", found["executions"]);
/// # Ok(()) }
/// ```
pub async fn open(file: impl AsRef<Path>) -> Result<Arc<Engine>, EngineError> {
    Engine::new(Http::to_file(FileServer::use_file(file.as_ref()).await?)?).await
}

impl Engine {
    async fn new(http: Http) -> Result<Arc<Self>, EngineError> {
        let capabilities = capabilities(&http.call("capabilities", json!({})).await?.body);
        Ok(Arc::new(Self { http, capabilities, eligible: Eligible::default(), claims: None }))
    }

    /// Calls any operation by name. The arguments and the result are the JSON of `POST /v1/ops/{operation}`.
    pub async fn call(&self, operation: &'static str, arguments: Value) -> Result<Value, EngineError> {
        self.http.call(operation, arguments).await.map(Answer::whole)
    }

    /// Creates an `ff-sdk` worker for this engine. `config.backend` is ignored.
    ///
    /// The worker makes two calls for each run: one to claim it and one to finish it. Budgets, quotas and limits apply
    /// as they do to any other worker. It claims runs from the queues in `config.lanes`, and also runs that were
    /// submitted without a queue if their task has the same name as one of those queues.
    #[cfg(feature = "sdk")]
    pub async fn worker(
        self: &Arc<Self>,
        config: ff_sdk::WorkerConfig,
    ) -> Result<ff_sdk::FlowFabricWorker, ff_sdk::SdkError> {
        // Otherwise each run would have its effects, fail to save its result, and be repeated.
        if self.http.rejects_plaintext {
            return Err(crate::plaintext::cannot_encrypt("worker").into());
        }
        let backend = self.for_worker(&config);
        let config = ff_sdk::WorkerConfig { backend: None, ..config };
        ff_sdk::FlowFabricWorker::connect_with(config, backend, Some(self.clone())).await
    }

    /// Returns the backend for one worker, to pass to `FlowFabricWorker::connect_with`. [`worker`](Self::worker) does
    /// both in one call.
    ///
    /// On this backend, `scan_eligible_executions` claims a run for the worker. So does `claim_for_worker` with the
    /// worker's IDs, so pass its grant to `claim_from_grant` immediately. `connect_with` also accepts the engine itself,
    /// but the worker then makes six calls for each run and needs the `admin` scope to issue its own grants.
    #[cfg(feature = "sdk")]
    pub fn for_worker(&self, config: &ff_sdk::WorkerConfig) -> Arc<Self> {
        let claims =
            Claims::new(&config.worker_id, &config.worker_instance_id, &config.capabilities, config.lease_ttl_ms);
        Arc::new(Self {
            http: self.http.clone(),
            capabilities: self.capabilities,
            eligible: Eligible::default(),
            claims: Some(claims),
        })
    }
}

fn capabilities(from: &Value) -> Capabilities {
    let mut supports = Supports::none();
    macro_rules! copy {
        ($($name:ident)*) => { $(supports.$name = from["supports"][stringify!($name)] == "true";)* };
    }
    copy! {
        cancel_execution change_priority replay_execution revoke_lease read_execution_state read_execution_info
        get_execution_result budget_admin quota_admin rotate_waitpoint_hmac_secret_all seed_waitpoint_hmac_secret
        list_pending_waitpoints cancel_flow_header cancel_flow_wait_timeout cancel_flow_wait_indefinite
        ack_cancel_member claim_for_worker issue_reclaim_grant prepare subscribe_lease_history subscribe_completion
        subscribe_signal_delivery subscribe_instance_tags stream_durable_summary stream_best_effort_live
        register_worker heartbeat_worker mark_worker_dead list_expired_leases list_workers release_admission
        read_quota_policy_limits block_execution_for_admission read_budget_usage_and_limits
    }
    let family = match from["family"].as_str() {
        Some("sqlite") => "sqlite",
        Some("postgres") => "postgres",
        Some("valkey") => "valkey",
        _ => "memory",
    };
    let mut numbers = from["version"].as_str().unwrap_or_default().split('.').map(|n| n.parse().unwrap_or(0));
    let mut number = || numbers.next().unwrap_or(0);
    let version = Version::new(number(), number(), number());
    Capabilities::new(BackendIdentity::new(family, version, "E-shipped"), supports)
}
