//! Authentication and authorization [HC-10.4], by the printed token or, if the console is open to other machines, by
//! name and password. Changes are accepted from the console's own pages only.

use super::error::AccessError;
use super::exchange::HttpRequest;
use super::{accounts, locked};
use sha2::{Digest, Sha256};
use std::io::{self, Read};
use std::net::{IpAddr, SocketAddr};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// Wrong attempts within [`PERIOD`] after which an address has to wait, and after which everybody has to.
const ATTEMPTS: usize = 5;
const ATTEMPTS_OF_ALL: usize = 100;
const PERIOD: Duration = Duration::from_secs(60);
/// How long a login is valid, and how many there are at a time.
const SESSION: Duration = Duration::from_secs(12 * 60 * 60);
const SESSIONS: usize = 100;
/// The shortest password.
pub(super) const SHORTEST: usize = 10;

/// Names and passwords of people on other machines.
#[derive(Debug, Default)]
pub(super) struct Passwords(Vec<(String, String)>);

impl Passwords {
    /// Reads a file with a line `NAME:PASSWORD` for each person.
    ///
    /// # Errors
    /// It cannot be read, others may read it, or a line is not acceptable.
    pub(super) fn read(path: &Path) -> Result<Passwords, AccessError> {
        let about = std::fs::metadata(path).map_err(|error| AccessError::Read { path: path.to_owned(), error })?;
        if about.permissions().mode() & 0o077 != 0 {
            return Err(AccessError::NotPrivate { path: path.to_owned() });
        }
        let text =
            harness_tool::reading::text(path).map_err(|error| AccessError::Read { path: path.to_owned(), error })?;
        let mut found = Vec::new();
        for (number, line) in
            (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty() && !line.starts_with('#'))
        {
            match line.trim_end().split_once(':') {
                Some((name, password)) if !name.trim().is_empty() && password.chars().count() >= SHORTEST => {
                    found.push((name.trim().to_owned(), password.to_owned()));
                }
                _ => {
                    return Err(AccessError::InvalidLine { path: path.to_owned(), number });
                }
            }
        }
        if found.is_empty() { Err(AccessError::NoPasswords { path: path.to_owned() }) } else { Ok(Passwords(found)) }
    }
}

/// Who may log in, and what they may do.
#[derive(Debug, Default)]
pub(super) struct People {
    pub(super) passwords: Passwords,
    /// Whether the members of `haclient` may, with the passwords of their accounts.
    pub(super) accounts: bool,
    /// Those who may change nothing: names, and `@GROUP` for the members of a group of this machine.
    pub(super) read_only: Vec<String>,
}

impl People {
    /// # Errors
    /// A read-only name is unknown. A misspelt name would leave that user with write access.
    pub(super) fn check(&self) -> Result<(), AccessError> {
        let is_known = |name: &str| self.passwords.0.iter().any(|(known, _)| known == name) || accounts::exists(name);
        match self.read_only.iter().find(|name| !is_known(name)) {
            Some(name) => Err(AccessError::UnknownUser { name: name.to_owned() }),
            None => Ok(()),
        }
    }
}

/// A person who has logged in.
struct Session {
    secret: String,
    name: String,
    since: Instant,
}

/// Authenticates requests.
pub(super) struct Authenticator {
    token: String,
    /// Name of the cookie. Cookies are shared by all ports of a machine, so each console has a name of its own.
    cookie: String,
    /// The console speaks TLS: a browser has checked the name that it asked for.
    encrypted: bool,
    people: People,
    sessions: Mutex<Vec<Session>>,
    /// Held while a password is checked.
    login_lock: Mutex<()>,
    /// Wrong attempts with their addresses.
    wrong: Mutex<Vec<(Option<IpAddr>, Instant)>>,
}

/// How a request was authenticated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Admitted {
    /// The token was part of the address. It is to be replaced by a cookie.
    WithToken,
    /// With a cookie; the name of a person who has logged in.
    WithCookie(Option<String>),
}

/// Why a request is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Refusal {
    /// The `Host` header has a name that could be used for DNS rebinding.
    Host,
    /// No token, or a wrong one.
    Token,
    /// Too many wrong attempts.
    Attempts,
    /// A page of another site asked for a change.
    Origin,
}

impl Refusal {
    pub(super) fn status(self) -> u16 {
        match self {
            Refusal::Host => 421,
            Refusal::Token | Refusal::Origin => 403,
            Refusal::Attempts => 429,
        }
    }

    /// The key of its text.
    pub(super) fn key(self) -> &'static str {
        match self {
            Refusal::Host => "refused-host",
            Refusal::Token => "refused-token",
            Refusal::Attempts => "refused-attempts",
            Refusal::Origin => "refused-origin",
        }
    }
}

/// Returns 32 random hexadecimal digits.
pub(super) fn random() -> io::Result<String> {
    let mut bytes = [0; 16];
    std::fs::File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(harness_drive::control::to_hex(&bytes))
}

/// Compares two secrets in a time that does not depend on where they differ.
fn same(a: &str, b: &str) -> bool {
    Sha256::digest(a) == Sha256::digest(b)
}

impl Authenticator {
    pub(super) fn new(token: String, address: SocketAddr, encrypted: bool, people: People) -> Authenticator {
        let cookie = format!("metronome-{}", address.port());
        Authenticator {
            token,
            cookie,
            encrypted,
            people,
            sessions: Mutex::default(),
            login_lock: Mutex::default(),
            wrong: Mutex::default(),
        }
    }

    /// Whether people can log in with a password.
    pub(super) fn has_passwords(&self) -> bool {
        self.people.accounts || !self.people.passwords.0.is_empty()
    }

    /// Whether a name is that of an account of this machine. The file with passwords comes first.
    pub(super) fn is_account(&self, name: &str) -> bool {
        self.people.accounts && self.people.passwords.0.iter().all(|(known, _)| known != name)
    }

    /// Whether a user has write access. The token's holder has no name, and always does.
    pub(super) fn may_change(&self, name: Option<&str>) -> bool {
        let names =
            |name: &str, one: &str| one.strip_prefix('@').map_or(one == name, |group| accounts::is_in(name, group));
        name.is_none_or(|name| !self.people.read_only.iter().any(|one| names(name, one)))
    }

    /// Ends the caller's session. Returns a cookie that overwrites the session cookie.
    pub(super) fn logout(&self, asked: &HttpRequest) -> String {
        locked(&self.sessions).retain(|session| !asked.cookies.iter().any(|(_, secret)| same(secret, &session.secret)));
        self.set_cookie("") + "; Max-Age=0"
    }

    /// The CSRF token in all forms.
    pub(super) fn form_key(&self) -> String {
        let digest = Sha256::digest(format!("form {}", self.token));
        digest.iter().take(16).map(|byte| format!("{byte:02x}")).collect()
    }

    /// The cookie that replaces the token in the address.
    pub(super) fn token_cookie(&self) -> String {
        self.set_cookie(&self.token)
    }

    fn set_cookie(&self, secret: &str) -> String {
        let secure = if self.encrypted { "; Secure" } else { "" };
        format!("{}={secret}; Path=/; HttpOnly; SameSite=Strict{secure}", self.cookie)
    }

    /// Decides whether a request is answered.
    pub(super) fn admits(&self, asked: &HttpRequest) -> Result<Admitted, Refusal> {
        if !self.is_trusted_host(asked) {
            return Err(Refusal::Host);
        }
        let in_address = asked.value("token").filter(|_| !asked.changes);
        // A cookie of the same name may have been set for another path, or for a parent domain.
        let mut in_cookies = asked.cookies.iter().filter(|(name, _)| *name == self.cookie);
        let admitted = match in_cookies.find_map(|(_, secret)| self.holder(secret)) {
            Some(name) => Admitted::WithCookie(name),
            None => {
                // A stale cookie of an earlier console does not count as a failed attempt.
                if !same(in_address.ok_or(Refusal::Token)?, &self.token) {
                    return Err(self.wrong_attempt(asked.peer));
                }
                Admitted::WithToken
            }
        };
        if asked.changes
            && !(is_same_origin(asked) && asked.value("key").is_some_and(|key| same(key, &self.form_key())))
        {
            return Err(Refusal::Origin);
        }
        Ok(if in_address.is_some() { Admitted::WithToken } else { admitted })
    }

    /// The user of a cookie; `Some(None)` is the token's holder.
    fn holder(&self, secret: &str) -> Option<Option<String>> {
        if same(secret, &self.token) {
            return Some(None);
        }
        let mut sessions = locked(&self.sessions);
        sessions.retain(|session| session.since.elapsed() < SESSION);
        let name = sessions.iter().find(|session| same(&session.secret, secret))?.name.clone();
        drop(sessions);
        // Removing a user from the group revokes access immediately.
        (!self.is_account(&name) || accounts::is_client(&name)).then_some(Some(name))
    }

    /// Checks name and password; returns the cookie of the session.
    pub(super) fn login(&self, asked: &HttpRequest) -> Result<String, Refusal> {
        if !self.is_trusted_host(asked) || !is_same_origin(asked) {
            return Err(Refusal::Origin);
        }
        // One at a time, or many attempts could begin before the first is counted.
        let _alone = locked(&self.login_lock);
        if self.has_to_wait(asked.peer) {
            return Err(Refusal::Attempts);
        }
        let (name, password) = (asked.value("name").unwrap_or_default(), asked.value("password").unwrap_or_default());
        // All are compared, so that the time does not tell which names exist.
        let known = self.people.passwords.0.iter().filter(|(n, p)| same(n, name) & same(p, password)).count() > 0;
        let known = known || self.is_account(name) && accounts::accepts(name, password);
        let Some(secret) = random().ok().filter(|_| known) else { return Err(self.wrong_attempt(asked.peer)) };
        let mut sessions = locked(&self.sessions);
        if sessions.len() >= SESSIONS {
            sessions.remove(0);
        }
        sessions.push(Session { secret: secret.clone(), name: name.to_owned(), since: Instant::now() });
        Ok(self.set_cookie(&secret))
    }

    fn has_to_wait(&self, peer: Option<IpAddr>) -> bool {
        let mut wrong = locked(&self.wrong);
        wrong.retain(|(_, at)| at.elapsed() < PERIOD);
        wrong.len() >= ATTEMPTS_OF_ALL || wrong.iter().filter(|(from, _)| *from == peer).count() >= ATTEMPTS
    }

    fn wrong_attempt(&self, peer: Option<IpAddr>) -> Refusal {
        if self.has_to_wait(peer) {
            return Refusal::Attempts;
        }
        locked(&self.wrong).push((peer, Instant::now()));
        Refusal::Token
    }

    /// Whether the `Host` line has a name that nobody else can give to this machine: an address, or `localhost`. The
    /// port may be that of a tunnel. With TLS the browser has compared the name with the certificate.
    fn is_trusted_host(&self, asked: &HttpRequest) -> bool {
        let Some(host) = asked.host.as_deref() else { return false };
        let name = match host.strip_prefix('[') {
            Some(rest) => rest.split(']').next().unwrap_or_default(),
            None => host.split(':').next().unwrap_or_default(),
        };
        self.encrypted || name.eq_ignore_ascii_case("localhost") || name.parse::<IpAddr>().is_ok()
    }
}

/// Whether a form was sent by a page of this console.
fn is_same_origin(asked: &HttpRequest) -> bool {
    let host = asked.host.as_deref().unwrap_or_default();
    let origin = asked.origin.as_deref().and_then(|origin| origin.split_once("://"));
    origin.is_some_and(|(_, place)| place.eq_ignore_ascii_case(host))
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOKEN: &str = "0123456789abcdef";
    const HOST: &str = "127.0.0.1:8000";

    fn guard(passwords: &[(&str, &str)]) -> Authenticator {
        let passwords = passwords.iter().map(|(name, password)| ((*name).to_owned(), (*password).to_owned())).collect();
        Authenticator::new(
            TOKEN.to_owned(),
            HOST.parse().unwrap(),
            false,
            People { passwords: Passwords(passwords), accounts: false, read_only: vec!["ben".to_owned()] },
        )
    }

    fn asked(host: &str, cookie: Option<&str>, words: &[(&str, &str)]) -> HttpRequest {
        let words = words.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let cookies = cookie.map(|token| ("metronome-8000".to_owned(), token.to_owned())).into_iter().collect();
        HttpRequest { host: Some(host.to_owned()), cookies, words, ..HttpRequest::default() }
    }

    #[test]
    fn only_the_token_lets_in() {
        let guard = guard(&[]);
        assert_eq!(guard.admits(&asked(HOST, None, &[])), Err(Refusal::Token));
        assert_eq!(guard.admits(&asked(HOST, Some("wrong"), &[])), Err(Refusal::Token));
        assert_eq!(guard.admits(&asked(HOST, None, &[("token", TOKEN)])), Ok(Admitted::WithToken));
        let mut twice = asked(HOST, Some("stale"), &[]);
        twice.cookies.extend(asked(HOST, Some(TOKEN), &[]).cookies);
        assert_eq!(guard.admits(&twice), Ok(Admitted::WithCookie(None)));
        let tunnel = asked("localhost:9000", Some(TOKEN), &[]);
        assert_eq!(guard.admits(&tunnel), Ok(Admitted::WithCookie(None)), "a tunnel has another port");
        assert_eq!(guard.admits(&asked("evil.example:8000", Some(TOKEN), &[])), Err(Refusal::Host));
        assert_eq!(guard.admits(&HttpRequest::default()), Err(Refusal::Host));
    }

    #[test]
    fn wrong_attempts_are_limited_and_lock_nobody_else_out() {
        let guard = guard(&[("anna", "correct horse")]);
        let wrong = |token: &str| guard.admits(&asked("[::1]:8000", None, &[("token", token)]));
        for attempt in 0..ATTEMPTS {
            assert_eq!(wrong(&attempt.to_string()), Err(Refusal::Token));
        }
        assert_eq!(wrong("one more"), Err(Refusal::Attempts));
        assert_eq!(wrong(TOKEN), Ok(Admitted::WithToken));
        let login = |peer: &str| {
            let asked = asked(HOST, None, &[("name", "anna"), ("password", "correct horse")]);
            let origin = Some(format!("http://{HOST}"));
            guard.login(&HttpRequest { changes: true, origin, peer: peer.parse().ok(), ..asked })
        };
        assert_eq!(login("unknown"), Err(Refusal::Attempts), "a password is not even looked at");
        assert!(login("192.0.2.1").is_ok());
    }

    #[test]
    fn changes_come_from_pages_of_the_console() {
        let guard = guard(&[]);
        let key = guard.form_key();
        let change = |origin: Option<&str>, key: &str| {
            let asked = asked(HOST, Some(TOKEN), &[("key", key)]);
            guard.admits(&HttpRequest { changes: true, origin: origin.map(str::to_owned), ..asked })
        };
        let own = "http://127.0.0.1:8000";
        assert_eq!(change(Some(own), &key), Ok(Admitted::WithCookie(None)));
        for (origin, key) in
            [(None, key.as_str()), (Some("null"), &key), (Some("http://evil.example"), &key), (Some(own), "x")]
        {
            assert_eq!(change(origin, key), Err(Refusal::Origin), "{origin:?}");
        }
        let without = HttpRequest { changes: true, ..asked(HOST, None, &[("token", TOKEN)]) };
        assert_eq!(guard.admits(&without), Err(Refusal::Token), "a token in a form is none");
    }

    #[test]
    fn a_login_is_a_session_with_a_name() {
        let guard = guard(&[("anna", "correct horse"), ("ben", "battery staple")]);
        let login = |name: &str, password: &str, origin: &str| {
            let asked = asked(HOST, None, &[("name", name), ("password", password)]);
            guard.login(&HttpRequest { changes: true, origin: Some(origin.to_owned()), ..asked })
        };
        let own = "http://127.0.0.1:8000";
        assert_eq!(login("anna", "battery staple", own), Err(Refusal::Token));
        assert_eq!(login("anna", "correct horse", "http://evil.example"), Err(Refusal::Origin));
        let cookie = login("anna", "correct horse", own).unwrap();
        let secret = cookie.split(['=', ';']).nth(1).unwrap();
        assert_eq!(guard.admits(&asked(HOST, Some(secret), &[])), Ok(Admitted::WithCookie(Some("anna".to_owned()))));
        assert_eq!([None, Some("anna"), Some("ben")].map(|name| guard.may_change(name)), [true, true, false]);
        guard.logout(&asked(HOST, Some(secret), &[]));
        assert_eq!(guard.admits(&asked(HOST, Some(secret), &[])), Err(Refusal::Token));
    }

    #[test]
    fn a_password_file_is_for_its_owner_alone() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("passwords");
        let read = |text: &str, mode: u32| {
            std::fs::write(&path, text).unwrap();
            std::fs::set_permissions(&path, std::fs::Permissions::from_mode(mode)).unwrap();
            Passwords::read(&path)
        };
        assert_eq!(
            read("# people\nanna:correct: horse\r\n\n", 0o600).unwrap().0,
            [("anna".to_owned(), "correct: horse".to_owned())]
        );
        assert!(read("anna:correct horse", 0o644).unwrap_err().to_string().contains("others may read it"));
        for text in ["", "anna:short", "correct horse battery", ":correct horse"] {
            assert!(read(text, 0o600).is_err(), "{text}");
        }
    }
}
