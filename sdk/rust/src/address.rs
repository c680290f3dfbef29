//! What a server URL stands for: its path prefix, the trusted authorities and the proxy.

use std::error::Error;
use std::time::Duration;

use ff_core::EngineError;
use reqwest::{Certificate, Client, ClientBuilder, NoProxy, Proxy, Url};

use crate::error::{invalid, transport};

/// How long a connection through the proxy may take.
const CONNECT: Duration = Duration::from_secs(10);

/// The only way to a server, which is either direct or through `HTTPS_PROXY`.
#[derive(Clone)]
pub(crate) struct Route {
    pub client: Client,
    has_proxy: bool,
    has_default_port: bool,
}

impl Route {
    pub fn direct(client: ClientBuilder) -> Result<Self, EngineError> {
        Ok(Self { client: build(client.no_proxy())?, has_proxy: false, has_default_port: false })
    }

    pub fn to(url: &Url) -> Result<Self, EngineError> {
        let (client, proxy) =
            if url.scheme() == "https" { (with_tls()?, proxy_from_environment()?) } else { (no_tls(), None) };
        let has_proxy = proxy.is_some();
        let client = match proxy {
            Some(proxy) => client.proxy(proxy).connect_timeout(CONNECT),
            None => client.no_proxy(),
        };
        Ok(Self { client: build(client)?, has_proxy, has_default_port: url.port().is_none() })
    }

    /// Adds the cause and the remedies to the error of a failed connection.
    pub fn connection_error(&self, e: reqwest::Error) -> EngineError {
        if !self.has_proxy && !self.has_default_port {
            return transport(e);
        }
        let causes = std::iter::successors(e.source(), |&cause| cause.source());
        let mut message = causes.fold(e.to_string(), |message, cause| format!("{message}: {cause}"));
        if self.has_proxy {
            message += "; to bypass HTTPS_PROXY, the host must be in NO_PROXY";
        }
        if self.has_default_port {
            message += "; for ff-server's default port, add :9090";
        }
        transport(message)
    }
}

fn build(client: ClientBuilder) -> Result<Client, EngineError> {
    client.tcp_nodelay(true).build().map_err(transport)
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
fn proxy_from_environment() -> Result<Option<Proxy>, EngineError> {
    let read = |names: [&str; 2]| names.into_iter().find_map(|name| std::env::var(name).ok().filter(|v| !v.is_empty()));
    let exempt = read(["no_proxy", "NO_PROXY"]).unwrap_or_default();
    let is_exempt = exempt.split(',').any(|entry| entry.trim() == "*");
    let Some(url) = read(["https_proxy", "HTTPS_PROXY"]).filter(|_| !is_exempt) else {
        return Ok(None);
    };
    let url = if url.contains("://") { url } else { format!("http://{url}") };
    let proxy = Proxy::https(url)
        .map_err(|_| invalid("HTTPS_PROXY", "must have the form http://[USER:PASSWORD@]HOST[:PORT]"))?;
    Ok(Some(proxy.no_proxy(NoProxy::from_string(&exempt))))
}

/// The route to the server, and the URL that goes before `/v1`.
pub(crate) fn resolve(text: &str) -> Result<(Route, String), EngineError> {
    let is_server = |url: &Url| matches!(url.scheme(), "http" | "https") && url.query().or(url.fragment()).is_none();
    let Some(url) = Url::parse(text).ok().filter(is_server) else {
        let advice = "use http[s]://HOST[:PORT][/PREFIX], or call open() for a SQLite file";
        return Err(invalid("url", format!("{} is not a server URL; {advice}", without_secrets(text))));
    };
    Ok((Route::to(&url)?, url.as_str().trim_end_matches('/').to_owned()))
}

/// A URL or connection string may hold a password anywhere after its scheme.
pub(crate) fn without_secrets(text: &str) -> String {
    match text.split_once("://") {
        _ if !text.contains(['@', '=']) => format!("{text:?}"),
        Some((scheme, _)) if !scheme.contains(['@', '=']) => format!("\"{scheme}://…\""),
        _ => "the value".to_owned(),
    }
}
