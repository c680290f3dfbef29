//! Connects to the embedded server of a store. `ff-server --join` parses the URL, and finds or starts the server.

use std::ffi::OsString;
use std::fs::File;
use std::io::{BufRead, BufReader, Error, ErrorKind};
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use ff_core::EngineError;

use crate::error::{invalid, transport};

const PATIENCE: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(100);

pub(crate) struct FileServer {
    store: OsString,
    directory: PathBuf,
    address: Address,
}

struct Address {
    folder: File,
    socket_name: OsString,
    _users: File, // its shared lock keeps the server running
}

/// The store is busy or unreachable, perhaps only for a moment.
struct Unavailable(String);

impl FileServer {
    pub async fn use_file(store: &Path) -> Result<Arc<Self>, EngineError> {
        let (store, directory) = (store.as_os_str().to_owned(), std::env::current_dir().map_err(transport)?);
        let deadline = Instant::now() + PATIENCE;
        blocking(move || {
            loop {
                match join(&store, &directory)? {
                    Ok(address) => return Ok(Arc::new(Self { store, directory, address })),
                    Err(_) if Instant::now() < deadline => std::thread::sleep(PAUSE),
                    Err(Unavailable(message)) => return Err(transport(Error::other(message))),
                }
            }
        })
        .await
    }

    /// A socket path is limited to 107 bytes. This path is short regardless of the socket's directory.
    pub fn socket(&self) -> PathBuf {
        Path::new("/proc/self/fd").join(self.address.folder.as_raw_fd().to_string()).join(&self.address.socket_name)
    }

    /// Ensures that a server is running. Returns false if the store is unavailable for the moment.
    pub async fn start(self: &Arc<Self>) -> Result<bool, EngineError> {
        let this = self.clone();
        blocking(move || Ok(UnixStream::connect(this.socket()).is_ok() || join(&this.store, &this.directory)?.is_ok()))
            .await
    }
}

/// The joiner exits when this function closes its input, by which time this process holds the lock itself.
fn join(store: &OsString, directory: &Path) -> Result<Result<Address, Unavailable>, EngineError> {
    let mut command = Command::new(find_server()?);
    command.arg("--join").current_dir(directory).env("FF_STORE_URL", store);
    command.env_remove("FF_SERVER").env_remove("FF_TLS_CA");
    let mut joiner =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().map_err(transport)?;
    let line = joiner.stdout.take().and_then(|output| BufReader::new(output).lines().next()?.ok());
    let report: serde_json::Value = serde_json::from_str(&line.unwrap_or_default()).unwrap_or_default();
    let address = report["socket"].as_str().map(|socket| hold(Path::new(socket)));
    let output = joiner.wait_with_output().map_err(transport)?;
    if let Some(warning) = report["warning"].as_str() {
        eprintln!("flowfabric: warning: {warning}");
    }
    if let Some(address) = address {
        return address.map(Ok).map_err(transport);
    }
    let error = &report["error"];
    let Some(message) = error["message"].as_str() else {
        let reason = String::from_utf8_lossy(&output.stderr);
        return Err(transport(Error::other(format!("ff-server did not start: {}", reason.trim()))));
    };
    let message = format!("{message}; {}", error["advice"].as_str().unwrap_or_default());
    let message = message.trim_end_matches("; ").to_owned();
    if error["retryable"] == true { Ok(Err(Unavailable(message))) } else { Err(invalid("file", message)) }
}

fn hold(socket: &Path) -> std::io::Result<Address> {
    let users = File::open(socket.with_extension("users"))?;
    users.lock_shared()?;
    let folder = File::open(socket.parent().unwrap_or(socket))?;
    Ok(Address { folder, socket_name: socket.file_name().unwrap_or_default().to_owned(), _users: users })
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, EngineError> + Send + 'static,
) -> Result<T, EngineError> {
    tokio::task::spawn_blocking(work).await.map_err(transport)?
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
