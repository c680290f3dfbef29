//! The crate against the real `ff-server`, which FF_SERVER names.

mod absent;
mod boundaries;
mod errors;
mod limits;
mod plaintext;
mod repeats;
mod server;
mod step_boundaries;
mod trait_methods;
mod worker;

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use ff_core::backend::{ClaimPolicy, Handle};
use ff_core::contracts::CreateExecutionArgs;
use ff_core::engine_backend::EngineBackend;
use ff_core::partition::PartitionConfig;
use ff_core::state::PublicState;
use ff_core::types::{ExecutionId, LaneId, Namespace, TimestampMs, WorkerId, WorkerInstanceId};
use flowfabric::Engine;

pub type Tried = Result<(), Box<dyn std::error::Error>>;

/// A folder of its own, removed at the end.
pub struct Folder(PathBuf);

impl Folder {
    pub fn new(name: &str) -> Self {
        let path = std::env::temp_dir().join(format!("flowfabric-rust-{name}-{}", std::process::id()));
        std::fs::create_dir_all(&path).expect("a folder for this test");
        Self(path)
    }

    pub fn file(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// A server at a port, as another machine has one.
pub struct Server {
    process: Child,
    _users: File,
    pub url: String,
}

impl Server {
    pub fn start(folder: &Folder, settings: &[(&str, &str)]) -> Self {
        let lock = folder.file("users");
        let users = File::create(&lock).expect("a lock");
        users.lock_shared().expect("a lock");
        let mut process = Command::new(std::env::var_os("FF_SERVER").unwrap_or_else(|| "ff-server".into()))
            .args(["--listen", "127.0.0.1:0", "--store-url", "memory:", "--users"])
            .arg(lock)
            .env_remove("FF_SERVER") // is for us
            .env_remove("FF_WAITPOINT_HMAC_SECRET")
            .env("FF_LOG", "error")
            .envs(settings.iter().copied())
            .stdout(Stdio::piped())
            .spawn()
            .expect("FF_SERVER, or ff-server in PATH");
        let mut line = String::new();
        BufReader::new(process.stdout.take().expect("piped")).read_line(&mut line).expect("a line");
        let told: serde_json::Value = serde_json::from_str(&line).expect("JSON");
        Self { process, _users: users, url: format!("http://127.0.0.1:{}", told["port"]) }
    }

    /// It knows the SHA-256 of the tokens of `connect`.
    pub fn with_scopes(folder: &Folder) -> Self {
        let hashes = [
            "admin+read+submit+work:712192e92492747e3949f0234b5395fcef35975b907eb093df803235e23ea831",
            "read:5c29732d4d38f0a9edddcaaf4b7294e8a6f552f07bfb61e0988e0dc42eed1892",
            "work:43afd87c96e7fd599e4a2bfb49c7ae8ad4b0caf4230b6505a9e7ca188dc0c966",
        ];
        Self::start(folder, &[("FF_API_TOKEN_HASHES", &hashes.join(","))])
    }

    pub async fn connect(&self, scopes: &str) -> Result<Arc<Engine>, ff_core::EngineError> {
        flowfabric::connect_with_token(&self.url, format!("a-token-of-these-tests-for-{scopes}")).await
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

pub fn work(lane: &LaneId, payload: &str) -> CreateExecutionArgs {
    let id = ExecutionId::solo(lane, &PartitionConfig::default());
    CreateExecutionArgs {
        partition_id: id.partition(),
        execution_id: id,
        namespace: Namespace::new("default"),
        lane_id: lane.clone(),
        execution_kind: "greet".into(),
        input_payload: payload.into(),
        payload_encoding: None,
        priority: 0,
        creator_identity: "test".into(),
        idempotency_key: None,
        tags: [("who".to_owned(), "rust".to_owned())].into(),
        policy: None,
        delay_until: None,
        execution_deadline_at: None,
        now: TimestampMs::now(),
    }
}

pub async fn submit(engine: &Engine, lane: &LaneId, payload: &str) -> Result<ExecutionId, ff_core::EngineError> {
    let args = work(lane, payload);
    let id = args.execution_id.clone();
    engine.create_execution(args).await.map(|_| id)
}

/// With a wait that is longer than those of the server.
pub async fn claim(engine: &Engine, lane: &LaneId) -> Result<Handle, Box<dyn std::error::Error>> {
    let policy =
        ClaimPolicy::new(WorkerId::new("w"), WorkerInstanceId::new("w-1"), 120_000, Some(Duration::from_secs(60)));
    Ok(engine.claim(lane, &Default::default(), policy).await?.ok_or("no task")?)
}

pub async fn until_ended(engine: &Engine, id: &ExecutionId) -> Result<PublicState, Box<dyn std::error::Error>> {
    let over = Instant::now() + Duration::from_secs(60);
    while Instant::now() < over {
        match engine.read_execution_state(id).await? {
            Some(state @ (PublicState::Completed | PublicState::Failed | PublicState::Cancelled)) => return Ok(state),
            _ => tokio::time::sleep(Duration::from_millis(20)).await,
        }
    }
    Err("it does not end".into())
}

pub async fn gone(path: &Path) -> bool {
    let over = Instant::now() + Duration::from_secs(30);
    while path.exists() && Instant::now() < over {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    !path.exists()
}

pub async fn serve(name: &str) -> Result<(Folder, Server, Arc<Engine>), Box<dyn std::error::Error>> {
    let folder = Folder::new(name);
    let server = Server::start(&folder, &[]);
    let engine = flowfabric::connect(&server.url).await?;
    Ok((folder, server, engine))
}
