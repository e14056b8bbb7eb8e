//! The HTTP server. Every size and duration that a client controls is bounded.

use super::certificate::Certificate;
use super::connections::{Connections, Idle};
use super::exchange::{HttpRequest, Reply};
use super::locked;
use super::pages::Site;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::header::{self, HeaderMap, HeaderName, HeaderValue};
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use std::convert::Infallible;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::oneshot;
use tokio_rustls::TlsAcceptor;

/// The timeout for the head of a request, which is also the idle timeout.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// How often the certificate is looked at while nobody connects.
const POLL_INTERVAL: Duration = Duration::from_secs(60 * 60);
/// The longest form, and the longest head: that has the cookies of all programs on this host.
const LONGEST: usize = 256 * 1024;

/// Headers of every response. With a same-origin referrer policy, browsers send the real origin of a form.
const HEADERS: [(HeaderName, &str); 7] = [
    (
        header::CONTENT_SECURITY_POLICY,
        "default-src 'self'; frame-ancestors 'none'; form-action 'self'; base-uri 'none'; object-src 'none'",
    ),
    (header::X_FRAME_OPTIONS, "DENY"),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::REFERRER_POLICY, "same-origin"),
    (header::CACHE_CONTROL, "no-store"),
    (HeaderName::from_static("cross-origin-opener-policy"), "same-origin"),
    (HeaderName::from_static("cross-origin-resource-policy"), "same-origin"),
];

/// Answers until it is told to stop, in TLS if there is a certificate.
pub(super) async fn serve(
    listener: std::net::TcpListener,
    mut certificate: Option<Certificate>,
    site: Arc<Site>,
    mut stop: oneshot::Receiver<()>,
) {
    let mut looks = tokio::time::interval(POLL_INTERVAL);
    let Ok(listener) = tokio::net::TcpListener::from_std(listener) else { return };
    let mut connections = Connections::default();
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            _ = looks.tick() => {
                current(&mut certificate, &site);
                continue;
            }
            _ = &mut stop => return,
        };
        let Ok((stream, peer)) = accepted else {
            // Probably a temporary lack of file descriptors.
            tokio::time::sleep(Duration::from_millis(100)).await;
            continue;
        };
        let (site, tls) = (site.clone(), current(&mut certificate, &site));
        let serve = move |idle| async move {
            match tls {
                None => set_language(stream, peer.ip(), site, idle).await,
                Some(tls) => {
                    if let Ok(Ok(stream)) = tokio::time::timeout(REQUEST_TIMEOUT, tls.accept(stream)).await {
                        set_language(stream, peer.ip(), site, idle).await;
                    }
                }
            }
        };
        tokio::select! {
            () = connections.add(peer.ip(), serve) => {}
            _ = &mut stop => return,
        }
    }
}

/// The TLS configuration with the newest certificate. Also tells the pages when it expires.
fn current(certificate: &mut Option<Certificate>, site: &Site) -> Option<TlsAcceptor> {
    let certificate = certificate.as_mut()?;
    let acceptor = TlsAcceptor::from(certificate.current());
    *locked(&site.certificate) = certificate.first_to_end().cloned();
    Some(acceptor)
}

async fn set_language(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    peer: IpAddr,
    site: Arc<Site>,
    idle: Idle,
) {
    let service = service_fn(move |request| answer(site.clone(), peer, idle.clone(), request));
    let mut http = hyper::server::conn::http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(REQUEST_TIMEOUT).max_buf_size(LONGEST);
    // The other side has gone, or does not speak HTTP.
    let _ = http.serve_connection(TokioIo::new(stream), service).await;
}

async fn answer(
    site: Arc<Site>,
    peer: IpAddr,
    idle: Idle,
    request: Request<Incoming>,
) -> Result<Response<Full<Bytes>>, Infallible> {
    let head = request.method() == Method::HEAD;
    let reply = match read(request).await {
        Ok(asked) => {
            let asked = HttpRequest { peer: Some(peer), ..asked };
            *locked(&idle) = None;
            let answered = harness_drive::threads::blocking("page", move || site.answer(&asked)).await;
            answered.unwrap_or_else(|_| Reply::text(500, "This page could not be rendered. See the console's log.\n"))
        }
        Err(refused) => refused,
    };
    *locked(&idle) = Some(Instant::now());
    Ok(response(reply, head))
}

async fn read(request: Request<Incoming>) -> Result<HttpRequest, Reply> {
    let changes = match *request.method() {
        Method::GET | Method::HEAD => false,
        Method::POST => true,
        _ => return Err(Reply::text(405, "GET or POST\n")),
    };
    let (head, body) = request.into_parts();
    let line = |name: HeaderName| head.headers.get(name).and_then(|value| value.to_str().ok());
    let pairs = |bytes: &[u8]| form_urlencoded::parse(bytes).into_owned().collect::<Vec<_>>();
    let mut asked = HttpRequest {
        peer: None,
        path: head.uri.path().to_owned(),
        changes,
        words: pairs(head.uri.query().unwrap_or_default().as_bytes()),
        host: line(header::HOST).map(str::to_owned),
        origin: line(header::ORIGIN).map(str::to_owned),
        languages: line(header::ACCEPT_LANGUAGE).unwrap_or_default().to_owned(),
        cookies: cookies(&head.headers),
    };
    if changes {
        let body = tokio::time::timeout(REQUEST_TIMEOUT, Limited::new(body, LONGEST).collect()).await;
        let body = body.map_err(|_| Reply::text(408, "Timed out while receiving the form.\n"))?;
        let body = body.map_err(|_| Reply::text(413, "The form is too long or incomplete.\n"))?;
        asked.words = pairs(&body.to_bytes());
    }
    Ok(asked)
}

/// All ports of a host share their cookies (RFC 6265, 8.5), and those of other programs may have any bytes.
fn cookies(headers: &HeaderMap) -> Vec<(String, String)> {
    let pairs = headers.get_all(header::COOKIE).iter().flat_map(|line| line.as_bytes().split(|&byte| byte == b';'));
    let pairs = pairs.filter_map(|pair| std::str::from_utf8(pair).ok()?.trim().split_once('='));
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

fn response(reply: Reply, head: bool) -> Response<Full<Bytes>> {
    let body = if head { Bytes::new() } else { Bytes::from(reply.body) };
    let mut response = Response::new(Full::new(body));
    *response.status_mut() = StatusCode::from_u16(reply.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let headers = response.headers_mut();
    headers.extend(HEADERS.map(|(name, value)| (name, HeaderValue::from_static(value))));
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(reply.kind));
    for (name, value) in [(header::SET_COOKIE, reply.cookie), (header::LOCATION, reply.location)] {
        if let Some(value) = value.and_then(|value| HeaderValue::try_from(value).ok()) {
            headers.insert(name, value);
        }
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cookies_of_other_programs_do_not_hide_ours() {
        let lines: [&[u8]; 2] = ["a=Köln; flag".as_bytes(), b"b=\"K\xf6ln; ours=1"];
        let headers = lines.into_iter().map(|line| (header::COOKIE, HeaderValue::from_bytes(line).unwrap())).collect();
        assert_eq!(cookies(&headers).last(), Some(&("ours".to_owned(), "1".to_owned())));
    }
}
