//! The server of a file: found, shared, started again, ended.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc;

use ff_core::engine_backend::EngineBackend;
use ff_core::state::PublicState;
use ff_core::types::LaneId;

use crate::{Folder, Server, Tried, gone, submit, until_ended};

#[tokio::test]
async fn the_example_worker_shares_the_server_of_a_file() -> Tried {
    let folder = Folder::new("shared");
    let file = folder.file("shop.db");
    let engine = flowfabric::open(&file).await?;
    let id = submit(&engine, &LaneId::new("greetings"), "ann").await?;
    // Cargo doesn't specify how far below the profile's directory a test is.
    let example = std::env::current_exe()?.ancestors().map(|dir| dir.join("examples/worker")).find(|p| p.exists());
    let mut worker =
        Command::new(example.ok_or("the example is not built")?).arg(&file).stdin(Stdio::null()).spawn()?;
    let state = until_ended(&engine, &id).await;
    worker.kill()?;
    worker.wait()?;
    assert_eq!(state?, PublicState::Completed);
    assert_eq!(engine.get_execution_result(&id).await?.as_deref(), Some(&b"hello, ann"[..]));
    drop(engine);
    assert!(gone(&folder.file("shop.db.sock")).await, "the server has no users, and goes on");
    let engine = flowfabric::open(&file).await?;
    assert_eq!(engine.read_execution_state(&id).await?, Some(PublicState::Completed));
    Ok(())
}

#[tokio::test]
async fn a_link_leads_to_the_server_of_its_file() -> Tried {
    let folder = Folder::new("link");
    let id = submit(&*flowfabric::open(folder.file("shop.db")).await?, &LaneId::new("default"), "ann").await?;
    std::fs::create_dir(folder.file("app"))?;
    std::os::unix::fs::symlink("../shop.db", folder.file("app/link.db"))?;
    let engine = flowfabric::open(folder.file("app/link.db")).await?;
    assert_eq!(engine.read_execution_state(&id).await?, Some(PublicState::Waiting));
    assert_eq!(std::fs::read_dir(folder.file("app"))?.count(), 1, "users are counted beside the file");
    Ok(())
}

#[tokio::test]
async fn the_name_of_a_file_is_no_url() -> Tried {
    let folder = Folder::new("names");
    for name in ["what? 100%41 ü.db", "100%41.db"] {
        flowfabric::open(folder.file(name)).await?.ping().await?;
        assert!(folder.file(name).is_file());
    }
    Ok(())
}

#[tokio::test]
async fn a_server_that_was_killed_is_started_again() -> Tried {
    let folder = Folder::new("killed");
    let engine = flowfabric::open(folder.file("shop.db")).await?;
    let id = submit(&engine, &LaneId::new("default"), "ann").await?;
    let lock = std::fs::read_to_string(folder.file("shop.db.lock"))?;
    let owner = lock.split_whitespace().next().ok_or("no owner")?;
    assert!(Command::new("kill").args(["-9", owner]).status()?.success());
    assert_eq!(engine.read_execution_state(&id).await?, Some(PublicState::Waiting));
    Ok(())
}

/// A proxy that tunnels to `target`, or that rejects every request. Returns its URL and the requests.
fn start_proxy(target: Option<String>) -> std::io::Result<(String, mpsc::Receiver<String>)> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let url = format!("http://{}", listener.local_addr()?);
    let (sender, requests) = mpsc::channel();
    let tunnel = move |mut client: TcpStream| {
        let mut request = [0; 4096];
        let length = client.read(&mut request)?;
        let _ = sender.send(String::from_utf8_lossy(&request[..length]).into_owned());
        let Some(target) = &target else { return client.write_all(b"HTTP/1.1 403 Forbidden\r\n\r\n") };
        let server = TcpStream::connect(target)?;
        client.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
        for (mut from, mut to) in [(client.try_clone()?, server.try_clone()?), (server, client)] {
            std::thread::spawn(move || std::io::copy(&mut from, &mut to));
        }
        Ok(())
    };
    std::thread::spawn(move || listener.incoming().flatten().try_for_each(tunnel));
    Ok((url, requests))
}

#[test]
fn an_embedded_server_does_not_inherit_the_variables_of_the_application() -> Tried {
    let done = Command::new(std::env::current_exe()?)
        .args(["--ignored", "--exact", "server::inspect_the_environment_of_an_embedded_server"])
        .envs([("OTEL_SERVICE_NAME", "shop"), ("NOTIFY_SOCKET", "/nonexistent"), ("FF_RETENTION_MS", "5000")])
        .output()?;
    let output = String::from_utf8_lossy(&done.stdout);
    assert!(done.status.success() && output.contains("1 passed"), "{output}");
    Ok(())
}

#[tokio::test]
#[ignore = "a part of the test above"]
async fn inspect_the_environment_of_an_embedded_server() -> Tried {
    let folder = Folder::new("environment");
    let _engine = flowfabric::open(folder.file("shop.db")).await?;
    let lock = std::fs::read_to_string(folder.file("shop.db.lock"))?;
    let server = lock.split_whitespace().next().ok_or("no owner")?;
    let environment = std::fs::read(format!("/proc/{server}/environ"))?;
    let has = |name: &str| environment.split(|&byte| byte == 0).any(|entry| entry.starts_with(name.as_bytes()));
    assert_eq!((has("FF_RETENTION_MS="), has("OTEL_"), has("NOTIFY_SOCKET=")), (true, false, false));
    Ok(())
}

/// A program on another machine, with the authority that it trusts in its environment.
#[tokio::test]
async fn https_is_spoken_with_whom_an_authority_vouches_for() -> Tried {
    const AUTHORITY: &str = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=authority";
    let folder = Folder::new("tls");
    std::fs::write(folder.file("names"), "subjectAltName=IP:127.0.0.1")?;
    for command in [
        format!("{AUTHORITY} -keyout own.key -out own.pem"),
        format!("{AUTHORITY} -keyout other.key -out other.pem"),
        "req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=server -keyout server.key -out server.csr"
            .into(),
        "x509 -req -in server.csr -CA own.pem -CAkey own.key -CAcreateserial -days 2 -extfile names -out server.pem"
            .into(),
    ] {
        let made = Command::new("openssl").args(command.split(' ')).current_dir(folder.file("")).output()?;
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    }
    let (cert, key) = (folder.file("server.pem"), folder.file("server.key"));
    let path = |file: &Path| file.display().to_string();
    let server = Server::start(&folder, &[("FF_TLS_CERT", &path(&cert)), ("FF_TLS_KEY", &path(&key))]);
    let url = server.url.replace("http:", "https:");
    let start_client = |url: &str, authority: &str, proxy: &str, exempt: &str| {
        Command::new(std::env::current_exe()?)
            .args(["--ignored", "--exact", "server::one_task_at_the_server_of_the_environment"])
            .env("FLOWFABRIC_TEST_URL", url)
            .env("FF_TLS_CA", folder.file(authority))
            .envs([("https_proxy", ""), ("no_proxy", ""), ("HTTPS_PROXY", proxy), ("NO_PROXY", exempt)])
            .stdout(Stdio::piped())
            .spawn()
    };
    let with_proxy =
        |authority: &str, proxy: &str, exempt: &str| start_client(&url, authority, proxy, exempt)?.wait_with_output();
    // These two clients retry for 30 seconds, so they run concurrently with the others.
    let (rejecting, rejected) = start_proxy(None)?;
    let denied = start_client(&url, "own.pem", &rejecting, "")?;
    let without_port = start_client("https://flows.invalid", "own.pem", &rejecting, "")?;
    let mut checked = 0;
    for (exempt, is_asked) in [("", true), ("127.0.0.0/8", false)] {
        let (proxy, requests) = start_proxy(Some(url.replace("https://", "")))?;
        let done = with_proxy("own.pem", &proxy, exempt)?;
        assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stdout));
        let connect = format!("CONNECT {} ", url.replace("https://", ""));
        assert_eq!(requests.try_iter().any(|request| request.starts_with(&connect)), is_asked);
        checked += 1;
    }
    assert_eq!(checked, 2);
    let trusted = with_proxy("own.pem", "", "")?;
    let said = String::from_utf8_lossy(&trusted.stdout).into_owned();
    assert!(trusted.status.success() && said.contains("1 passed"), "{said}");
    let (proxy, connections) = start_proxy(Some(url.replace("https://", "")))?;
    let foreign = with_proxy("other.pem", &proxy, "")?;
    let said = String::from_utf8_lossy(&foreign.stdout).into_owned();
    assert!(!foreign.status.success() && said.contains("InvalidCertificate"), "{said}");
    assert_eq!(connections.try_iter().count(), 1, "an invalid certificate must not be retried");
    for (client, suggests_port) in [(denied, false), (without_port, true)] {
        let done = client.wait_with_output()?;
        let output = String::from_utf8_lossy(&done.stdout);
        assert!(!done.status.success() && output.contains("NO_PROXY"), "{output}");
        assert_eq!(output.contains("add :9090"), suggests_port, "{output}");
    }
    let targets: BTreeSet<_> = rejected.try_iter().filter_map(|r| Some(r.split(' ').nth(1)?.to_owned())).collect();
    assert_eq!(targets, BTreeSet::from([url.replace("https://", ""), "flows.invalid:443".to_owned()]));
    Ok(())
}

#[tokio::test]
#[ignore = "a part of the test above"]
async fn one_task_at_the_server_of_the_environment() -> Tried {
    let engine = flowfabric::connect(&std::env::var("FLOWFABRIC_TEST_URL")?).await?;
    let lane = LaneId::new("default");
    let id = submit(&engine, &lane, "hello").await?;
    let worker = engine.worker(crate::worker::config(&lane)).await?;
    crate::worker::next(&worker).await?.complete(None).await?;
    assert_eq!(engine.read_execution_state(&id).await?, Some(PublicState::Completed));
    Ok(())
}

#[tokio::test]
async fn what_is_no_server_is_named() -> Tried {
    let said = |e: ff_core::EngineError| e.to_string();
    let folder = Folder::new("none");
    let no_folder = flowfabric::open(folder.file("no/shop.db")).await.map(drop).map_err(said);
    assert!(no_folder.clone().is_err_and(|e| e.contains("no/shop.db")), "{no_folder:?}");
    let no_url = flowfabric::connect("shop.db").await.map(drop).map_err(said);
    assert!(no_url.clone().is_err_and(|e| e.contains("is not a server URL")), "{no_url:?}");
    let mut checked = 0;
    for url in ["postgresql+psycopg://app:secret@db/shop", "postgres://db/shop?password=secret"] {
        for error in [flowfabric::open(url).await.err(), flowfabric::connect(url).await.err()] {
            let message = error.map(said).ok_or("no error")?;
            assert!(message.contains("postgres") && !message.contains("secret"), "{message}");
            checked += 1;
        }
    }
    assert_eq!(checked, 4);
    Ok(())
}
