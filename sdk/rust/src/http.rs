//! One operation, one request; made again while the server is away or full.

use std::error::Error;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ff_core::EngineError;
use reqwest::header::RETRY_AFTER;
use reqwest::{Certificate, Client, ClientBuilder, StatusCode, Url};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::error::{self, invalid, transport};
use crate::repeat;
use crate::server::FileServer;

/// How long a call may take beside the time it asked to wait.
const ANSWER: Duration = Duration::from_secs(30);
/// How long a server may be away.
const PATIENCE: Duration = Duration::from_secs(30);

#[derive(Clone)]
pub(crate) struct Http {
    client: Client,
    base: String,
    token: Option<String>,
    server: Option<Arc<FileServer>>,
}

/// Why there is no answer yet.
struct Trouble {
    error: EngineError,
    is_away: bool, // nothing was sent
}

impl Http {
    pub fn to_url(url: &str, token: Option<String>) -> Result<Self, EngineError> {
        let no_server = || invalid("url", format!("{url:?} names no server: give http://host:port, or open a file"));
        let parts = Url::parse(url).map_err(|_| no_server())?;
        let is_plain = parts.path() == "/" && parts.query().is_none();
        if !matches!(parts.scheme(), "http" | "https") || !is_plain {
            return Err(no_server());
        }
        let client = if parts.scheme() == "https" { trusting(Client::builder())? } else { no_tls(Client::builder()) };
        Self::new(client, parts.as_str().trim_end_matches('/'), token, None)
    }

    pub fn to_file(server: Arc<FileServer>) -> Result<Self, EngineError> {
        let client = no_tls(Client::builder()).unix_socket(server.socket());
        Self::new(client, "http://localhost", None, Some(server))
    }

    fn new(
        client: ClientBuilder,
        base: &str,
        token: Option<String>,
        server: Option<Arc<FileServer>>,
    ) -> Result<Self, EngineError> {
        let client = client.no_proxy().tcp_nodelay(true).build().map_err(transport)?;
        Ok(Self { client, base: base.to_owned(), token, server })
    }

    pub async fn call(&self, op: &'static str, args: Value) -> Result<Answer, EngineError> {
        self.wait(op, args, Duration::ZERO).await
    }

    /// A call that the server holds for up to `wait`.
    pub async fn wait(&self, op: &'static str, mut args: Value, wait: Duration) -> Result<Answer, EngineError> {
        repeat::give_request_id(op, &mut args);
        let may_repeat = repeat::is_harmless(op, &args);
        let over = Instant::now() + PATIENCE;
        let mut pause = Duration::from_millis(20);
        loop {
            let trouble = match self.ask(op, &args, ANSWER.saturating_add(wait)).await? {
                Ok(answer) => return Ok(answer),
                Err(trouble) => trouble,
            };
            if !(trouble.is_away || may_repeat) || Instant::now() + pause > over {
                return Err(trouble.error);
            }
            match &self.server {
                Some(server) if trouble.is_away && server.start().await? => continue,
                _ => tokio::time::sleep(pause).await,
            }
            pause = (pause * 2).min(Duration::from_secs(1));
        }
    }

    async fn ask(
        &self,
        op: &'static str,
        args: &Value,
        timeout: Duration,
    ) -> Result<Result<Answer, Trouble>, EngineError> {
        let mut request = self.client.post(format!("{}/v1/ops/{op}", self.base)).json(args).timeout(timeout);
        if let Some(token) = &self.token {
            request = request.bearer_auth(token);
        }
        let response = match request.send().await {
            Ok(response) => response,
            Err(e) if shows_no_good_certificate(&e) => return Err(transport(e)),
            Err(e) => return Ok(Err(Trouble { is_away: e.is_connect(), error: transport(e) })),
        };
        let status = response.status();
        let says_when = response.headers().contains_key(RETRY_AFTER);
        let text = match response.bytes().await {
            Ok(text) => text,
            Err(e) => return Ok(Err(Trouble { is_away: false, error: transport(e) })),
        };
        let body: Value = serde_json::from_slice(&text).unwrap_or_default();
        let is_closing = body["detail"] == "the engine is closing";
        let lost_races = body["code"] == "retry_exhausted";
        let is_of_proxy = matches!(status.as_u16(), 502..=504) && body["code"].is_null(); // whose server is away
        if lost_races || is_of_proxy || status == StatusCode::SERVICE_UNAVAILABLE && (says_when || is_closing) {
            return Ok(Err(Trouble { is_away: false, error: error::refusal(op, status, &body) }));
        }
        if status.is_success() { Ok(Ok(Answer::read(body))) } else { Err(error::refusal(op, status, &body)) }
    }
}

/// Asking again changes nothing about that.
fn shows_no_good_certificate(e: &reqwest::Error) -> bool {
    std::iter::successors(e.source(), |&cause| cause.source()).any(|cause| cause.to_string().contains("certificate"))
}

fn no_tls(client: ClientBuilder) -> ClientBuilder {
    client.tls_built_in_root_certs(false) // reading them takes long
}

fn trusting(client: ClientBuilder) -> Result<ClientBuilder, EngineError> {
    let Some(file) = std::env::var_os("FF_TLS_CA").filter(|name| !name.is_empty()) else {
        return Ok(client);
    };
    let unusable = |e: &dyn std::fmt::Display| invalid("FF_TLS_CA", format!("{}: {e}", file.display()));
    let pem = std::fs::read(&file).map_err(|e| unusable(&e))?;
    let authorities = Certificate::from_pem_bundle(&pem).map_err(|e| unusable(&e))?;
    Ok(authorities.into_iter().fold(no_tls(client), ClientBuilder::add_root_certificate))
}

/// `{"Outcome":{…}}`, `"Outcome"`, or the plain object of an operation that has only one.
pub(crate) struct Answer {
    pub outcome: String,
    pub body: Value,
}

impl Answer {
    fn read(body: Value) -> Self {
        match body {
            Value::String(outcome) => Self { outcome, body: Value::Null },
            Value::Object(object) if object.len() == 1 && is_outcome(object.keys().next()) => {
                object.into_iter().map(|(outcome, body)| Self { outcome, body }).next().expect("one member")
            }
            body => Self { outcome: String::new(), body },
        }
    }

    pub fn is(&self, outcome: &str) -> bool {
        self.outcome == outcome
    }

    /// As it came.
    pub fn whole(self) -> Value {
        match self.body {
            Value::Null if !self.outcome.is_empty() => Value::String(self.outcome),
            body if self.outcome.is_empty() => body,
            body => Value::Object([(self.outcome, body)].into_iter().collect()),
        }
    }

    pub fn tagged<T: DeserializeOwned>(self) -> Result<T, EngineError> {
        serde_json::from_value(self.whole()).map_err(|e| error::unreadable(&e))
    }
}

/// Outcomes are `PascalCase`, members `snake_case`.
fn is_outcome(key: Option<&String>) -> bool {
    key.is_some_and(|k| k.starts_with(|c: char| c.is_ascii_uppercase()))
}
