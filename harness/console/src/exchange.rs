//! HTTP requests and responses, independent of the server.

use std::net::IpAddr;

/// An HTTP request.
#[derive(Clone, Debug, Default)]
pub(super) struct HttpRequest {
    pub(super) path: String,
    /// Whether it may change something: a `POST`.
    pub(super) changes: bool,
    /// The query or form parameters.
    pub(super) words: Vec<(String, String)>,
    pub(super) host: Option<String>,
    pub(super) origin: Option<String>,
    /// The header `Accept-Language`.
    pub(super) languages: String,
    pub(super) cookies: Vec<(String, String)>,
    /// The address of the other side.
    pub(super) peer: Option<IpAddr>,
}

impl HttpRequest {
    /// The requested URL without the token.
    pub(super) fn address(&self) -> String {
        let mut query = form_urlencoded::Serializer::new(String::new());
        let query = query.extend_pairs(self.words.iter().filter(|(name, _)| name != "token")).finish();
        own_address(&if query.is_empty() { self.path.clone() } else { format!("{}?{query}", self.path) }).to_owned()
    }

    /// The first value of a parameter.
    pub(super) fn value(&self, name: &str) -> Option<&str> {
        self.words.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }
}

/// The address if it is one of this console, else that of the first page. `//host` and `/\host` lead to other sites.
pub(super) fn own_address(address: &str) -> &str {
    let page = address.strip_prefix('/').and_then(|rest| rest.split('?').next());
    let is_own = page.is_some_and(|page| page.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-'));
    if is_own && address.bytes().all(|byte| byte.is_ascii_graphic()) { address } else { "/" }
}

/// An HTTP response.
#[derive(Clone, Debug)]
pub(super) struct Reply {
    pub(super) status: u16,
    /// Its media type.
    pub(super) kind: &'static str,
    pub(super) body: String,
    pub(super) cookie: Option<String>,
    /// The target of a redirect.
    pub(super) location: Option<String>,
}

impl Reply {
    pub(super) fn page(html: maud::Html) -> Reply {
        Reply::of("text/html; charset=utf-8", html.into_string())
    }

    pub(super) fn of(kind: &'static str, body: impl Into<String>) -> Reply {
        Reply { status: 200, kind, body: body.into(), cookie: None, location: None }
    }

    pub(super) fn text(status: u16, text: impl Into<String>) -> Reply {
        Reply { status, ..Reply::of("text/plain; charset=utf-8", text) }
    }

    /// Redirects to another page of this console.
    pub(super) fn to(location: impl Into<String>) -> Reply {
        Reply { status: 303, location: Some(location.into()), ..Reply::text(303, "") }
    }
}
