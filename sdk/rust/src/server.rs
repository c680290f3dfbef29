//! Connects to the server of a file, and starts the server if necessary. The server exits with its last client.
//!
//! Every client of the file, in any language, holds a shared lock on `<file>.users` and connects to `<file>.sock`.

use std::ffi::OsString;
use std::fs::{File, OpenOptions};
use std::io::{BufRead, BufReader, Error, ErrorKind};
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;

use ff_core::EngineError;

use crate::address::without_secrets;
use crate::error::{invalid, transport};

/// Settings in the environment that are meant for other servers.
const OTHERS: [&str; 10] = [
    "FF_API_TOKEN",
    "FF_API_TOKEN_HASHES",
    "FF_ACCESS_FILE",
    "FF_LISTEN_ADDR",
    "FF_BACKEND",
    "FF_TLS_CERT",
    "FF_TLS_KEY",
    "FF_ENV_FILE",
    "FF_SERVER",
    "FF_TLS_CA",
];

/// Variables for the application's own telemetry and service manager, which the server must not inherit.
const APPLICATION_PREFIXES: [&str; 5] = ["OTEL_", "NOTIFY_SOCKET", "WATCHDOG_", "LISTEN_", "JOURNAL_STREAM"];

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
        blocking(move || {
            let log = beside(&this.file, ".log");
            let turn = open(&log).map_err(|e| invalid("file", format!("{}: {e}", log.display())))?;
            turn.lock().map_err(transport)?; // one process starts it, the others wait
            if UnixStream::connect(this.socket()).is_ok() {
                return Ok(true);
            }
            this.launch(&log)
        })
        .await
    }

    fn launch(&self, log: &Path) -> Result<bool, EngineError> {
        let said = File::create(log).map_err(transport)?;
        let mut command = Command::new(find_server()?);
        for name in OTHERS {
            command.env_remove(name);
        }
        for (name, _) in std::env::vars_os() {
            if APPLICATION_PREFIXES.iter().any(|prefix| name.as_bytes().starts_with(prefix.as_bytes())) {
                command.env_remove(name);
            }
        }
        let mut server = command
            .args(["--listen", "none", "--store-url"])
            .arg(store_url(&self.file))
            .arg("--users")
            .arg(beside(&self.file, ".users"))
            .env("FF_LOG", "warn,server=info")
            .env("FF_LOG_FORMAT", "text")
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(said)
            .spawn()
            .map_err(transport)?;
        let mut ready = String::new();
        let told = server.stdout.take().map(|out| BufReader::new(out).read_line(&mut ready));
        std::thread::spawn(move || server.wait()); // it may end before this process
        if matches!(told, Some(Ok(length)) if length > 0) {
            return Ok(true);
        }
        let log = std::fs::read_to_string(log).unwrap_or_default();
        let why = log.lines().last().unwrap_or("ff-server did not start");
        if is_store_busy(&log) { Ok(false) } else { Err(transport(Error::other(why.to_owned()))) }
    }
}

/// A server that cannot open its store logs the error code as JSON. An older server logs only a message.
fn is_store_busy(log: &str) -> bool {
    let mut reports = log.lines().filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok());
    reports
        .find_map(|report| report["open_error"].as_str().map(|code| code == "store_busy"))
        .unwrap_or_else(|| log.lines().last().is_some_and(|message| message.contains("store_busy")))
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, EngineError> + Send + 'static,
) -> Result<T, EngineError> {
    tokio::task::spawn_blocking(work).await.map_err(transport)?
}

/// A `?` would start the URL's parameters, so only the `file:` form can express a path that contains one.
fn store_url(file: &Path) -> OsString {
    let name = file.as_os_str().as_bytes();
    if !name.contains(&b'?') {
        return OsString::from_iter(["sqlite:".as_ref(), file.as_os_str()]);
    }
    let plain = |octet: u8| octet.is_ascii_alphanumeric() || b"/.-_".contains(&octet);
    let escape = |&octet: &u8| if plain(octet) { char::from(octet).to_string() } else { format!("%{octet:02X}") };
    format!("sqlite:file:{}", name.iter().map(escape).collect::<String>()).into()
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

#[cfg(test)]
mod tests {
    use super::is_store_busy;

    #[test]
    fn the_error_code_overrides_the_message() {
        assert!(is_store_busy("{\"open_error\":\"store_busy\"}\nff-server: the file is in use"));
        assert!(!is_store_busy("{\"open_error\":\"config\"}\nff-server: cannot open store_busy.db"));
        assert!(is_store_busy("ff-server: store_busy: the file is in use"));
    }
}
