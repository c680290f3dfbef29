//! Sends each operation as one request, and retries while the server is unreachable or overloaded.

use std::error::Error;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use ff_core::EngineError;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use reqwest::header::RETRY_AFTER;
use reqwest::{RequestBuilder, Url};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::address::{self, Route};
use crate::error::{self, transport};
use crate::plaintext;
use crate::repeat::{self, Failure};
use crate::server::FileServer;

/// The timeout of a call, in addition to the wait that the call requested.
const ANSWER: Duration = Duration::from_secs(30);
/// How long to keep retrying an unreachable server.
const PATIENCE: Duration = Duration::from_secs(30);
/// How long a lease renewal may stay unanswered before it is also sent on a new connection.
const RESEND: Duration = Duration::from_secs(2);

#[derive(Clone)]
pub(crate) struct Http {
    route: Route,
    base: String,
    token: Option<String>,
    server: Option<Arc<FileServer>>,
    pub rejects_plaintext: bool,
}

/// Why a call has no response yet.
struct Trouble {
    error: EngineError,
    failure: Failure,
    retry_after: Duration,
}

impl Trouble {
    fn new(error: EngineError, failure: Failure) -> Self {
        Self { error, failure, retry_after: Duration::ZERO }
    }
}

impl Http {
    pub fn to_url(url: &str, token: Option<String>) -> Result<Self, EngineError> {
        let (route, base) = address::resolve(url)?;
        Ok(Self { route, base, token, server: None, rejects_plaintext: plaintext::is_forbidden() })
    }

    pub fn to_file(server: Arc<FileServer>) -> Result<Self, EngineError> {
        let route = Route::direct(address::no_tls().unix_socket(server.socket()))?;
        let base = "http://localhost".to_owned();
        Ok(Self { route, base, token: None, server: Some(server), rejects_plaintext: plaintext::is_forbidden() })
    }

    pub async fn call(&self, op: &'static str, args: Value) -> Result<Answer, EngineError> {
        self.wait(op, args, Duration::ZERO).await
    }

    /// Renews a lease and returns the first response, so that one silent server behind a balancer costs no lease.
    pub async fn renew(&self, op: &'static str, args: Value) -> Result<Answer, EngineError> {
        let send = |http: Self, args: Value| async move { http.call(op, args).await };
        let mut pending = FuturesUnordered::from_iter([send(self.clone(), args.clone())]);
        loop {
            if let Ok(Some(response)) = tokio::time::timeout(RESEND, pending.next()).await {
                return response;
            }
            pending.extend(self.with_new_connections().map(|http| send(http, args.clone())));
        }
    }

    /// `None` for a SQLite file, which has only one server.
    fn with_new_connections(&self) -> Option<Self> {
        let url = Url::parse(&self.base).ok().filter(|_| self.server.is_none())?;
        Some(Self { route: Route::to(&url).ok()?, ..self.clone() })
    }

    /// A call that the server holds for up to `wait`.
    pub async fn wait(&self, op: &'static str, mut args: Value, wait: Duration) -> Result<Answer, EngineError> {
        if self.rejects_plaintext {
            plaintext::reject(op, &args)?;
        }
        repeat::give_request_id(op, &mut args);
        let may_repeat = repeat::is_harmless(op, &args);
        let started = Instant::now();
        let mut over = None;
        let mut backoff = Duration::from_millis(20);
        loop {
            let trouble = match self.ask(op, &args, ANSWER.saturating_add(wait)).await? {
                Ok(answer) => return Ok(answer),
                Err(trouble) => trouble,
            };
            // The time that a long poll has spent waiting is no part of the outage.
            let over = *over.get_or_insert_with(|| started + started.elapsed().min(wait) + PATIENCE);
            let pause = backoff.max(trouble.retry_after);
            if trouble.failure == Failure::OutcomeUnknown && !may_repeat || Instant::now() + pause > over {
                return Err(trouble.error);
            }
            match &self.server {
                Some(server) if trouble.failure == Failure::NotConnected && server.start().await? => continue,
                _ => tokio::time::sleep(pause).await,
            }
            backoff = (backoff * 2).min(Duration::from_secs(1));
        }
    }

    async fn ask(
        &self,
        op: &'static str,
        args: &Value,
        timeout: Duration,
    ) -> Result<Result<Answer, Trouble>, EngineError> {
        let request = self.route.client.post(format!("{}/v1/ops/{op}", self.base)).json(args).timeout(timeout);
        let response = match self.token.iter().fold(request, RequestBuilder::bearer_auth).send().await {
            Ok(response) => response,
            Err(e) if is_certificate_error(&e) => return Err(transport(e)),
            Err(e) if e.is_connect() => {
                return Ok(Err(Trouble::new(self.route.connection_error(e), Failure::NotConnected)));
            }
            Err(e) => return Ok(Err(Trouble::new(transport(e), Failure::OutcomeUnknown))),
        };
        let status = response.status();
        let header = response.headers().get(RETRY_AFTER).and_then(|value| value.to_str().ok());
        let retry_after = header.and_then(|value| repeat::retry_after(value, SystemTime::now()));
        let text = match response.bytes().await {
            Ok(text) => text,
            Err(e) => return Ok(Err(Trouble::new(transport(e), Failure::OutcomeUnknown))),
        };
        let parsed = serde_json::from_slice::<Value>(&text);
        if status.is_success() {
            // A response that a proxy has cut short must not pass for an empty result.
            let invalid = |e| transport(format!("the response to {op} is not valid JSON ({e})"));
            return Ok(parsed.map(Answer::read).map_err(|e| Trouble::new(invalid(e), Failure::OutcomeUnknown)));
        }
        let body = parsed.unwrap_or_default();
        let error = error::refusal(op, status, &body);
        match repeat::temporary_failure(op, status, &body, retry_after.is_some()) {
            Some(failure) => Ok(Err(Trouble { error, failure, retry_after: retry_after.unwrap_or_default() })),
            None => Err(error),
        }
    }
}

/// A retry cannot fix an invalid certificate.
fn is_certificate_error(e: &reqwest::Error) -> bool {
    // The `source` of an I/O error skips the error that it wraps.
    let causes = std::iter::successors(e.source(), |&cause| match cause.downcast_ref::<std::io::Error>() {
        Some(wrapper) => wrapper.get_ref().map(|inner| inner as &(dyn std::error::Error + 'static)),
        None => cause.source(),
    });
    causes
        .filter_map(|cause| cause.downcast_ref::<rustls::Error>())
        .any(|tls| matches!(tls, rustls::Error::InvalidCertificate(_) | rustls::Error::NoCertificatesPresented))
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
                object.into_iter().map(|(outcome, body)| Self { outcome, body }).next().expect("one field")
            }
            body => Self { outcome: String::new(), body },
        }
    }

    pub fn is(&self, outcome: &str) -> bool {
        self.outcome == outcome
    }

    /// The unmodified response.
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

/// Outcomes are `PascalCase`, and fields are `snake_case`.
fn is_outcome(key: Option<&String>) -> bool {
    key.is_some_and(|k| k.starts_with(|c: char| c.is_ascii_uppercase()))
}
