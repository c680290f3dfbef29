//! Streams completion events for as long as there is a subscriber.

use std::pin::Pin;
use std::time::Duration;

use async_trait::async_trait;
use ff_core::EngineError;
use ff_core::backend::{CompletionPayload, ScannerFilter};
use ff_core::completion_backend::{CompletionBackend, CompletionStream};
use ff_core::stream_subscribe::StreamCursor;
use futures_util::StreamExt;
use futures_util::stream::{self, Stream};
use serde_json::{Value, json};

use crate::Engine;
use crate::decode::{get, maybe};
use crate::events;
use crate::http::Http;

/// The delay between attempts to contact an unreachable server.
const PAUSE: Duration = Duration::from_secs(1);

type Ends = Pin<Box<dyn Stream<Item = Result<CompletionPayload, EngineError>> + Send>>;

#[async_trait]
impl CompletionBackend for Engine {
    async fn subscribe_completions(&self) -> Result<CompletionStream, EngineError> {
        self.subscribe_completions_filtered(&ScannerFilter::NOOP).await
    }

    async fn subscribe_completions_filtered(&self, filter: &ScannerFilter) -> Result<CompletionStream, EngineError> {
        let ends = subscribe(&self.http, &StreamCursor::empty(), filter).await?;
        let listener = (self.http.clone(), filter.clone(), ends);
        Ok(Box::pin(Box::pin(stream::unfold(listener, |(http, filter, mut ends)| async move {
            loop {
                match ends.next().await {
                    Some(Ok(end)) => return Some((with_flow(&http, end).await, (http, filter, ends))),
                    Some(Err(EngineError::StreamDisconnected { cursor })) => ends = again(&http, cursor, &filter).await,
                    Some(Err(_)) => {} // events that are gone, or one that cannot be read
                    None => return None,
                }
            }
        }))))
    }
}

async fn subscribe(http: &Http, cursor: &StreamCursor, filter: &ScannerFilter) -> Result<Ends, EngineError> {
    events::subscribe(http, "subscribe_completion", cursor, filter, payload).await
}

async fn again(http: &Http, cursor: StreamCursor, filter: &ScannerFilter) -> Ends {
    loop {
        match subscribe(http, &cursor, filter).await {
            Ok(ends) => return ends,
            Err(_) => tokio::time::sleep(PAUSE).await,
        }
    }
}

fn payload(from: &Value) -> Result<CompletionPayload, EngineError> {
    Ok(CompletionPayload::new(get(from, "execution_id")?, get::<String>(from, "outcome")?, None, get(from, "at")?))
}

async fn with_flow(http: &Http, end: CompletionPayload) -> CompletionPayload {
    let found = http.call("resolve_execution_flow_id", json!({ "execution_id": end.execution_id })).await;
    match found.and_then(|answer| maybe(&answer.body, "flow_id")) {
        Ok(Some(flow)) => end.with_flow_id(flow),
        _ => end,
    }
}
