//! What a server URL stands for: its port, its path prefix, the trusted authorities and the proxy.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ff_core::EngineError;
use reqwest::{Certificate, Client, ClientBuilder, NoProxy, Proxy, RequestBuilder, Response, Url};
use serde_json::Value;

use crate::error::{invalid, transport};

/// The default port of `ff-server`.
const SERVER_PORT: u16 = 9090;
/// How long each port of a URL without one is tried.
const PROBE: Duration = Duration::from_secs(3);
/// How long one of two routes may take to connect.
const CONNECT: Duration = Duration::from_secs(5);

/// Reaches a server directly or through `HTTPS_PROXY`. The route that worked last is tried first.
#[derive(Clone)]
pub(crate) struct Routes {
    direct: Client,
    proxied: Option<Client>,
    prefers_direct: Arc<AtomicBool>,
}

impl Routes {
    pub fn direct(client: ClientBuilder) -> Result<Self, EngineError> {
        Ok(Self { direct: build(client)?, proxied: None, prefers_direct: Arc::default() })
    }

    pub fn to(url: &Url) -> Result<Self, EngineError> {
        if url.scheme() != "https" {
            return Self::direct(no_tls());
        }
        let Some(proxy) = proxy_from_environment() else {
            return Self::direct(with_tls()?);
        };
        let proxied = with_tls()?.proxy(proxy).tcp_nodelay(true).connect_timeout(CONNECT).build().map_err(transport)?;
        Ok(Self { proxied: Some(proxied), ..Self::direct(with_tls()?.connect_timeout(CONNECT))? })
    }

    /// Only a failure to connect leads to the other route, so the request is sent at most once.
    pub async fn send(&self, request: impl Fn(&Client) -> RequestBuilder) -> reqwest::Result<Response> {
        let Some(proxied) = &self.proxied else {
            return request(&self.direct).send().await;
        };
        let is_direct = self.prefers_direct.load(Ordering::Relaxed);
        let (first, second) = if is_direct { (&self.direct, proxied) } else { (proxied, &self.direct) };
        match request(first).send().await {
            Err(e) if e.is_connect() => {}
            outcome => return outcome,
        }
        let response = request(second).send().await?;
        self.prefers_direct.store(!is_direct, Ordering::Relaxed);
        Ok(response)
    }
}

fn build(client: ClientBuilder) -> Result<Client, EngineError> {
    client.no_proxy().tcp_nodelay(true).build().map_err(transport)
}

pub(crate) fn no_tls() -> ClientBuilder {
    Client::builder().tls_built_in_root_certs(false) // reading them takes long
}

fn with_tls() -> Result<ClientBuilder, EngineError> {
    let Some(file) = std::env::var_os("FF_TLS_CA").filter(|name| !name.is_empty()) else {
        return Ok(Client::builder());
    };
    let unusable = |e: &dyn std::fmt::Display| invalid("FF_TLS_CA", format!("cannot load {}: {e}", file.display()));
    let pem = std::fs::read(&file).map_err(|e| unusable(&e))?;
    let authorities = Certificate::from_pem_bundle(&pem).map_err(|e| unusable(&e))?;
    Ok(authorities.into_iter().fold(no_tls(), ClientBuilder::add_root_certificate))
}

/// A value that is not an HTTP proxy is meant for other programs and is ignored.
fn proxy_from_environment() -> Option<Proxy> {
    let read = |names: [&str; 2]| names.into_iter().find_map(|name| std::env::var(name).ok().filter(|v| !v.is_empty()));
    let url = read(["https_proxy", "HTTPS_PROXY"]).filter(|url| url.starts_with("http://") || !url.contains("://"))?;
    let exempt = read(["no_proxy", "NO_PROXY"]).unwrap_or_default();
    if exempt.split(',').any(|entry| entry.trim() == "*") {
        return None;
    }
    let url = if url.contains("://") { url } else { format!("http://{url}") };
    Some(Proxy::https(url).ok()?.no_proxy(NoProxy::from_string(&exempt)))
}

/// The routes to the server, and the URL that goes before `/v1`.
pub(crate) async fn resolve(text: &str) -> Result<(Routes, String), EngineError> {
    let is_server = |url: &Url| matches!(url.scheme(), "http" | "https") && url.query().or(url.fragment()).is_none();
    let Some(mut url) = Url::parse(text).ok().filter(is_server) else {
        let advice = "use http[s]://HOST[:PORT][/PREFIX], or call open() for a SQLite file";
        return Err(invalid("url", format!("{} is not a server URL; {advice}", without_secrets(text))));
    };
    let routes = Routes::to(&url)?;
    if !names_port(text) {
        url = choose_port(&routes, url, SERVER_PORT).await;
    }
    Ok((routes, base(&url)))
}

/// A URL or connection string may hold a password anywhere after its scheme.
pub(crate) fn without_secrets(text: &str) -> String {
    match text.split_once("://") {
        _ if !text.contains(['@', '=']) => format!("{text:?}"),
        Some((scheme, _)) if !scheme.contains(['@', '=']) => format!("\"{scheme}://…\""),
        _ => "the value".to_owned(),
    }
}

fn base(url: &Url) -> String {
    url.as_str().trim_end_matches('/').to_owned()
}

/// `Url` forgets a port that is the default of its scheme.
fn names_port(text: &str) -> bool {
    let rest = text.split_once(':').map_or("", |(_, rest)| rest.trim_start_matches('/'));
    let authority = rest.split('/').next().unwrap_or_default().trim();
    authority.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok())
}

/// `first` is what such URLs have always meant, so it is used whenever it responds. Another service may listen on the
/// other port, which gets no credentials until it has responded as FlowFabric does.
async fn choose_port(routes: &Routes, first: Url, other_port: u16) -> Url {
    let mut second = first.clone();
    if probe(routes, &first).await.is_some() || second.set_port(Some(other_port)).is_err() {
        return first;
    }
    let body = probe(routes, &second).await.unwrap_or_default();
    let is_ready = body["status"] == "ready" && body["backend"].is_string();
    if is_ready || body["status"] == "not_ready" && body["reason"].is_string() { second } else { first }
}

/// The body of `/readyz`, if anything responds.
async fn probe(routes: &Routes, url: &Url) -> Option<Value> {
    let mut anonymous = url.clone();
    anonymous.set_username("").and(anonymous.set_password(None)).ok()?;
    let target = format!("{}/readyz", base(&anonymous));
    let timeout = if routes.proxied.is_some() { CONNECT + PROBE } else { PROBE };
    let response = routes.send(|client| client.get(&target).timeout(timeout)).await.ok()?;
    Some(response.json().await.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;
    use std::sync::mpsc;

    use super::*;

    /// A port that responds with `body`, or that closes every connection. Also returns the requests.
    fn listen(body: Option<&'static str>) -> (u16, mpsc::Receiver<String>) {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let port = listener.local_addr().expect("its address").port();
        let (sender, requests) = mpsc::channel();
        std::thread::spawn(move || {
            for mut client in listener.incoming().flatten() {
                let mut request = [0; 4096];
                let length = client.read(&mut request).unwrap_or(0);
                let _ = sender.send(String::from_utf8_lossy(&request[..length]).to_lowercase());
                if let Some(body) = body {
                    let _ = write!(client, "HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len());
                }
            }
        });
        (port, requests)
    }

    #[tokio::test]
    async fn the_second_port_is_used_only_for_flowfabric() {
        const READY: Option<&str> = Some(r#"{"status":"ready","backend":"sqlite"}"#);
        const DRAINING: Option<&str> = Some(r#"{"status":"not_ready","reason":"draining"}"#);
        const STRANGER: Option<&str> = Some(r#"{"status":"ok"}"#);
        let rows = [(STRANGER, READY, false), (None, READY, true), (None, DRAINING, true), (None, STRANGER, false)];
        let mut checked = 0;
        for (at_first, at_second, wants_second) in rows {
            let ((first, _), (second, requests)) = (listen(at_first), listen(at_second));
            let url = Url::parse(&format!("http://user:secret@127.0.0.1:{first}/ff")).expect("a URL");
            let chosen = choose_port(&Routes::to(&url).expect("routes"), url, second).await;
            assert_eq!(chosen.port(), Some(if wants_second { second } else { first }));
            let requests: Vec<_> = requests.try_iter().collect();
            assert_eq!(requests.len(), usize::from(at_first.is_none()));
            assert!(requests.iter().all(|r| r.starts_with("get /ff/readyz ") && !r.contains("authorization")));
            checked += 1;
        }
        assert_eq!(checked, 4);
    }

    #[test]
    fn an_explicit_default_port_is_a_port() {
        assert!(names_port("https://a:443") && names_port("http://[::1]:80/x") && names_port("http://u:p@a:1/"));
        assert!(!names_port("https://a") && !names_port("http://[::1]/x:1") && !names_port("http://u:1@a"));
    }
}
