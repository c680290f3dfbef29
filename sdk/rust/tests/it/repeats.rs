//! Calls that are made again: a proxy says 503 although the server has done them, or that they have lost their races.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use ff_core::backend::{Frame, FrameKind, UsageDimensions};
use ff_core::contracts::{ListPendingWaitpointsArgs, RecordSpendArgs, StreamCursor};
use ff_core::engine_backend::EngineBackend;
use ff_core::engine_error::{ContentionKind, EngineError};
use ff_core::state::PublicState;
use ff_core::types::*;
use serde_json::json;

use crate::{Server, Tried, claim, serve, submit};

struct Proxy {
    url: String,
    loses: Arc<Losses>,
}

/// What becomes of the next call.
#[derive(Default)]
struct Losses {
    answer: AtomicBool,
    races: AtomicBool,
    server: AtomicBool,
    /// Sent instead of forwarding the request.
    response: Mutex<Option<String>>,
}

impl Proxy {
    fn before(server: &Server) -> std::io::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let proxy = Self { url: format!("http://{}", listener.local_addr()?), loses: Arc::default() };
        let (server, loses) = (server.url.replace("http://", ""), proxy.loses.clone());
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let (server, loses) = (server.clone(), loses.clone());
                std::thread::spawn(move || pass_on(&client, &server, &loses));
            }
        });
        Ok(proxy)
    }

    fn lose_next_answer(&self) {
        self.loses.answer.store(true, Ordering::SeqCst);
    }

    fn respond_next(&self, head: &str, body: &str) {
        let response = format!("HTTP/1.1 {head}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        *self.loses.response.lock().expect("not poisoned") = Some(response);
    }

    fn lose_next_races(&self) {
        self.loses.races.store(true, Ordering::SeqCst);
    }
}

fn pass_on(mut client: &TcpStream, server: &str, loses: &Losses) -> std::io::Result<()> {
    const FULL: &[u8] = b"HTTP/1.1 503 Service Unavailable\r\nRetry-After: 0\r\nContent-Length: 0\r\n\r\n";
    const LOST: &str =
        r#"{"code":"retry_exhausted","detail":"the call conflicted with concurrent writes too many times; retry it"}"#;
    let mut server = TcpStream::connect(server)?;
    loop {
        let request = message(client)?;
        if loses.races.swap(false, Ordering::SeqCst) {
            write!(client, "HTTP/1.1 500 Internal Server Error\r\nContent-Length: {}\r\n\r\n{LOST}", LOST.len())?;
            continue;
        }
        if loses.server.swap(false, Ordering::SeqCst) {
            write!(client, "HTTP/1.1 502 Bad Gateway\r\nContent-Length: 6\r\n\r\n<html>")?;
            continue;
        }
        if let Some(response) = loses.response.lock().expect("not poisoned").take() {
            client.write_all(response.as_bytes())?;
            continue;
        }
        let request = String::from_utf8_lossy(&request).replacen(" /prefix/v1/", " /v1/", 1);
        server.write_all(request.as_bytes())?;
        let answer = message(&server)?;
        client.write_all(if loses.answer.swap(false, Ordering::SeqCst) { FULL } else { &answer })?;
    }
}

fn message(from: &TcpStream) -> std::io::Result<Vec<u8>> {
    let (mut from, mut head) = (BufReader::new(from), String::new());
    while !head.ends_with("\r\n\r\n") {
        if from.read_line(&mut head)? == 0 {
            return Err(std::io::ErrorKind::UnexpectedEof.into());
        }
    }
    let length = head.to_lowercase().lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut whole = head.into_bytes();
    from.take(length.unwrap_or(0)).read_to_end(&mut whole)?;
    Ok(whole)
}

#[tokio::test]
async fn a_repeat_has_no_second_effect() -> Tried {
    let (_folder, server, _) = serve("repeats").await?;
    let proxy = Proxy::before(&server)?;
    let (engine, lane) = (flowfabric::connect(&proxy.url).await?, LaneId::new("default"));
    let id = submit(&engine, &lane, "hello").await?;
    let handle = claim(&engine, &lane).await?;
    proxy.lose_next_answer();
    engine.append_frame(&handle, Frame::new(b"line".to_vec(), FrameKind::Stdout)).await?;
    let stream = engine.read_stream(&id, AttemptIndex::new(0), StreamCursor::Start, StreamCursor::End, 10).await?;
    assert_eq!(stream.frames.len(), 1);
    proxy.lose_next_answer();
    engine.create_waitpoint(&handle, "k", Duration::from_secs(600)).await?;
    assert_eq!(engine.list_pending_waitpoints(ListPendingWaitpointsArgs::new(id.clone())).await?.entries.len(), 1);
    let budget = BudgetId::new();
    engine.call("create_budget", json!({ "budget_id": budget })).await?;
    proxy.lose_next_answer();
    assert!(engine.report_usage(&handle, &budget, UsageDimensions::new().with_input_tokens(1)).await.is_err());
    proxy.lose_next_answer();
    engine.record_spend(RecordSpendArgs::new(budget.clone(), id, [("input_tokens".into(), 10)].into(), "key")).await?;
    assert_eq!(engine.get_budget_status(&budget).await?.usage["input_tokens"], 11);
    Ok(())
}

#[tokio::test]
async fn an_unanswered_renewal_is_sent_again() -> Tried {
    let (_folder, server, _) = serve("silent").await?;
    let proxy = Proxy::before(&server)?;
    let (engine, lane) = (flowfabric::connect(&proxy.url).await?, LaneId::new("default"));
    submit(&engine, &lane, "hello").await?;
    let handle = claim(&engine, &lane).await?;
    *proxy.loses.response.lock().expect("not poisoned") = Some(String::new());
    engine.renew(&handle).await?;
    Ok(())
}

#[tokio::test]
async fn what_reads_or_has_a_key_is_repeated() -> Tried {
    let (_folder, server, _) = serve("repeated").await?;
    let proxy = Proxy::before(&server)?;
    let (engine, lane) = (flowfabric::connect(&proxy.url).await?, LaneId::new("default"));
    proxy.lose_next_answer();
    let made = engine.call("submit", json!({ "lane_id": lane, "idempotency_key": "once" })).await?;
    proxy.lose_next_answer();
    engine.call("why", json!({ "execution_id": made["Duplicate"]["execution_id"] })).await?;
    proxy.loses.server.store(true, Ordering::SeqCst);
    engine.call("ping", json!({})).await?;
    proxy.lose_next_answer();
    claim(&engine, &lane).await?;
    proxy.lose_next_answer();
    assert!(engine.call("submit", json!({ "lane_id": lane })).await.is_err());
    proxy.lose_next_answer();
    assert_eq!(
        engine.call("query_executions", json!({ "limit": 10 })).await?["executions"].as_array().map(Vec::len),
        Some(2)
    );
    Ok(())
}

#[tokio::test]
async fn a_call_that_lost_its_races_is_made_again() -> Tried {
    let (_folder, server, _) = serve("races").await?;
    let proxy = Proxy::before(&server)?;
    let (engine, lane) = (flowfabric::connect(&proxy.url).await?, LaneId::new("default"));
    let id = submit(&engine, &lane, "hello").await?;
    proxy.lose_next_races();
    let handle = claim(&engine, &lane).await?;
    proxy.lose_next_races();
    engine.complete(&handle, None).await?;
    assert_eq!(engine.read_execution_state(&id).await?, Some(PublicState::Completed));
    proxy.lose_next_races();
    let without_key = engine.call("submit", json!({ "lane_id": lane })).await;
    assert!(matches!(without_key, Err(EngineError::Contention(ContentionKind::RetryExhausted))), "{without_key:?}");
    Ok(())
}

#[tokio::test]
async fn temporary_failures_are_retried_where_that_is_safe() -> Tried {
    const STORE: &str = r#"{"error":"transport","code":"transport"}"#;
    const BODIES: &str = r#"{"error":"full","code":"resource_exhausted","context":{"pool":"bodies"}}"#;
    const ANSWERS: &str = r#"{"error":"full","code":"resource_exhausted","context":{"pool":"answers"}}"#;
    const QUOTA: &str = r#"{"error":"rate_limit_exceeded","code":"rate_limit_exceeded"}"#;
    const DISK: &str = r#"{"error":"store_full","code":"store_full"}"#;
    // The response; whether a read is retried; whether a submit without a key is.
    let rows = [
        ("429 Too Many Requests", "<html>", true, true),
        ("429 Too Many Requests", BODIES, true, true),
        ("429 Too Many Requests", ANSWERS, true, false),
        ("429 Too Many Requests", QUOTA, false, false),
        ("500 Internal Server Error", STORE, true, false),
        ("500 Internal Server Error", DISK, false, false),
        ("502 Bad Gateway", r#"{"code":"bad_gateway"}"#, true, false),
        ("504 Gateway Timeout", "", true, false),
        ("200 OK", r#"{"now_ms":"#, true, false),
    ];
    let (_folder, server, _) = serve("temporary").await?;
    let proxy = Proxy::before(&server)?;
    let engine = flowfabric::connect(&format!("{}/prefix/", proxy.url)).await?;
    let mut checked = 0;
    for (head, body, read_is_retried, submit_is_retried) in rows {
        proxy.respond_next(head, body);
        let time = engine.call("server_time_ms", json!({})).await;
        assert_eq!(time.is_ok_and(|time| time["now_ms"].is_u64()), read_is_retried, "{head} {body}");
        proxy.respond_next(head, body);
        assert_eq!(engine.call("submit", json!({})).await.is_ok(), submit_is_retried, "{head} {body}");
        checked += 1;
    }
    assert_eq!(checked, 9);
    proxy.respond_next("429 Too Many Requests\r\nRetry-After: 1", "");
    let started = Instant::now();
    engine.server_time_ms().await?;
    assert!(started.elapsed() >= Duration::from_secs(1));
    Ok(())
}
