//! Connects to the server of a file, and starts the server if necessary. The server exits with its last client.
//!
//! Every client of the file, in any language, holds a shared lock on `<file>.users` and connects to `<file>.sock`.

use std::fs::{File, OpenOptions};
use std::io::{Error, ErrorKind};
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;

use ff_core::EngineError;

use crate::address::without_secrets;
use crate::error::{invalid, transport};

pub(crate) struct FileServer {
    file: PathBuf,
    folder: File,
    _users: File, // its lock says that this process uses the server
}

impl FileServer {
    /// Waits while a server without clients is shutting down.
    pub async fn use_file(path: &Path) -> Result<Arc<Self>, EngineError> {
        let text = path.to_string_lossy();
        if text.split_once("://").is_some_and(|(scheme, _)| !scheme.contains('/')) {
            let advice = "serve that store with ff-server and call connect() with the server's URL";
            return Err(invalid("file", format!("{} is a URL, not a file; {advice}", without_secrets(&text))));
        }
        let file = std::path::absolute(path).map_err(|e| invalid("file", e))?;
        blocking(move || {
            let file = file.canonicalize().unwrap_or(file); // the socket lies beside the file, not beside a link to it
            let unusable = |e: Error| invalid("file", format!("cannot open {}: {e}", file.display()));
            let folder = File::open(file.parent().unwrap_or(&file)).map_err(unusable)?;
            let users = open(&beside(&file, ".users")).map_err(unusable)?;
            users.lock_shared().map_err(unusable)?;
            Ok(Arc::new(Self { file, folder, _users: users }))
        })
        .await
    }

    /// A socket path is limited to 107 bytes. This path is short regardless of the file's directory.
    pub fn socket(&self) -> PathBuf {
        let name = beside(&self.file, ".sock");
        Path::new("/proc/self/fd").join(self.folder.as_raw_fd().to_string()).join(name.file_name().unwrap_or_default())
    }

    /// Ensures that a server is running for the file. Returns false if the previous server is still shutting down.
    pub async fn start(self: &Arc<Self>) -> Result<bool, EngineError> {
        let this = self.clone();
        blocking(move || if UnixStream::connect(this.socket()).is_ok() { Ok(true) } else { this.join() }).await
    }

    /// `ff-server --join` exits at once because it has no input. Our own lock keeps the server running.
    fn join(&self) -> Result<bool, EngineError> {
        let mut command = Command::new(find_server()?);
        command.arg("--join").arg(&self.file).env_remove("FF_SERVER").env_remove("FF_TLS_CA");
        let output = command.stdin(Stdio::null()).output().map_err(transport)?;
        let report: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        if output.status.success() || report["error"]["code"] == "store_busy" {
            return Ok(output.status.success());
        }
        let fallback = format!("ff-server did not start: {}", String::from_utf8_lossy(&output.stderr).trim());
        Err(transport(Error::other(report["error"]["message"].as_str().map_or(fallback, str::to_owned))))
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, EngineError> + Send + 'static,
) -> Result<T, EngineError> {
    tokio::task::spawn_blocking(work).await.map_err(transport)?
}

fn beside(file: &Path, ending: &str) -> PathBuf {
    let mut name = file.as_os_str().to_owned();
    name.push(ending);
    name.into()
}

fn open(path: &Path) -> std::io::Result<File> {
    use std::os::unix::fs::OpenOptionsExt;
    OpenOptions::new().read(true).append(true).create(true).mode(0o600).open(path)
}

fn find_server() -> Result<PathBuf, EngineError> {
    let named = ["FF_SERVER", "FLOWFABRIC_SERVER"].into_iter().find_map(std::env::var_os);
    if let Some(named) = named.filter(|name| !name.is_empty()) {
        return Ok(named.into());
    }
    let program = std::env::current_exe().unwrap_or_default();
    let beside = program.parent().map(Path::to_owned);
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut places = beside.into_iter().chain(std::env::split_paths(&path)).map(|folder| folder.join("ff-server"));
    places.find(|place| place.is_file()).ok_or_else(|| {
        transport(Error::new(
            ErrorKind::NotFound,
            "cannot find ff-server next to this program or in PATH; install FlowFabric or set FF_SERVER to its path",
        ))
    })
}
