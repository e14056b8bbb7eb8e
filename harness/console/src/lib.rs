//! The web console: shows what a cluster does and why, marks data that is stale, and previews changes before they are
//! applied.
//!
//! [`Console`] configures which nodes or report to show, and to whom; [`Running`] is the server. It uses the control
//! socket with the permissions of the user who starts it.
//!
//! ```no_run
//! # mod harness { pub use harness_console as console; }
//! use harness::console::Console;
//!
//! let running = Console::of_nodes(["/run/metronome/control".into()]).start()?;
//! println!("the console is at {}", running.url());
//! running.wait();
//! # Ok::<(), std::io::Error>(())
//! ```

// A `source` provides a `snapshot`, `watch` refreshes it, `pages` render it as HTML, and `server` is a thin HTTP
// adapter.
mod accounts;
mod auth;
mod certificate;
mod change;
mod connections;
mod constraints;
mod error;
mod exchange;
mod forecast;
mod journal;
mod layout;
mod pages;
mod revisions;
mod server;
mod setups;
mod snapshot;
mod source;
mod tasks;
mod texts;
mod timeline;
mod undo;
mod watch;

use certificate::Certificate;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;

/// Locks a mutex, also after a page has panicked with it.
fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The callback of a custom button. Returns a success or error message.
type Act = Box<dyn Fn() -> Result<String, String> + Send + Sync>;

/// A button of the program that starts the console.
struct Button {
    label: String,
    about: String,
    act: Act,
}

/// A console that has not started yet.
#[must_use = "it does nothing until it is started"]
pub struct Console {
    place: source::Place,
    listen: SocketAddr,
    token: Option<String>,
    buttons: Vec<Button>,
    /// Files with the certificate and its private key.
    tls: Option<(PathBuf, PathBuf)>,
    passwords: Option<PathBuf>,
    accounts: bool,
    read_only: Vec<String>,
}

impl Console {
    /// The console of a running cluster, seen through the control socket of one of its nodes: the first that answers,
    /// and another if that one fails.
    pub fn of_nodes(sockets: impl IntoIterator<Item = PathBuf>) -> Console {
        Console::of(source::Place::Nodes(sockets.into_iter().collect()))
    }

    /// The console of what `crm_report` has collected: an archive or its directory.
    pub fn of_report(path: impl Into<PathBuf>) -> Console {
        Console::of(source::Place::Report(path.into()))
    }

    fn of(place: source::Place) -> Console {
        Console {
            place,
            listen: SocketAddr::from((Ipv4Addr::LOCALHOST, 0)),
            token: None,
            buttons: Vec::new(),
            tls: None,
            passwords: None,
            accounts: false,
            read_only: Vec::new(),
        }
    }

    /// Sets the address to listen on. The default is a free port of 127.0.0.1.
    pub fn listen(self, listen: SocketAddr) -> Console {
        Console { listen, ..self }
    }

    /// Sets the access token instead of a random one: at least 16 letters and digits.
    pub fn token(self, token: impl Into<String>) -> Console {
        Console { token: Some(token.into()), ..self }
    }

    /// Accepts users from other machines over TLS, with passwords from a file of `NAME:PASSWORD` lines. The certificate
    /// chain and its private key are PEM files. Listening on an address that other machines reach requires this or
    /// [`for_accounts`](Console::for_accounts).
    pub fn for_others(
        self,
        certificate: impl Into<PathBuf>,
        key: impl Into<PathBuf>,
        passwords: impl Into<PathBuf>,
    ) -> Console {
        Console { tls: Some((certificate.into(), key.into())), passwords: Some(passwords.into()), ..self }
    }

    /// Accepts the members of this machine's group `haclient`, over TLS, with the passwords of their accounts: files
    /// with the certificate chain and its private key, both PEM. Their changes are made in their names, so the
    /// cluster's access rules hold. Only root can start such a console.
    pub fn for_accounts(self, certificate: impl Into<PathBuf>, key: impl Into<PathBuf>) -> Console {
        Console { tls: Some((certificate.into(), key.into())), accounts: true, ..self }
    }

    /// Restricts a user to read-only access: a name, or `@GROUP` for the members of a group of this machine.
    pub fn read_only(mut self, name: impl Into<String>) -> Console {
        self.read_only.push(name.into());
        self
    }

    /// Adds a button to the first page: its label, what it is good for in a sentence, and what it does.
    pub fn button(
        mut self,
        label: impl Into<String>,
        about: impl Into<String>,
        act: impl Fn() -> Result<String, String> + Send + Sync + 'static,
    ) -> Console {
        self.buttons.push(Button { label: label.into(), about: about.into(), act: Box::new(act) });
        self
    }

    /// Starts it in threads of its own.
    ///
    /// # Errors
    /// The address is taken, other machines reach it though nobody there could log in, a file cannot be used, or the
    /// token is too short.
    pub fn start(self) -> io::Result<Running> {
        let invalid = |text: &str| Err(io::Error::new(io::ErrorKind::InvalidInput, text));
        if !self.listen.ip().is_loopback() && self.tls.is_none() {
            return invalid(
                "other machines reach this address: that needs a certificate, its key, and accounts or a file with \
                 passwords",
            );
        }
        if self.accounts {
            accounts::usable().map_err(io::Error::other)?;
        }
        let passwords = self.passwords.as_deref().map(auth::Passwords::read).transpose().map_err(io::Error::other)?;
        let people = auth::People {
            passwords: passwords.unwrap_or_default(),
            accounts: self.accounts,
            read_only: self.read_only,
        };
        people.check().map_err(io::Error::other)?;
        let tls = self.tls.map(|(chain, key)| Certificate::read(&chain, &key)).transpose().map_err(io::Error::other)?;
        let token = self.token.map_or_else(auth::random, Ok)?;
        if token.len() < 16 || !token.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
            return invalid("the token must consist of at least 16 letters and digits");
        }
        let playground = self.place.playground();
        let source = self.place.open().map_err(io::Error::other)?;
        let listener = std::net::TcpListener::bind(self.listen);
        let listener = listener.map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", self.listen)))?;
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?;
        let guard = auth::Authenticator::new(token.clone(), address, tls.is_some(), people);
        let site = Arc::new(pages::Site::new(guard, source, self.buttons, playground));
        let (stop, stopped) = tokio::sync::oneshot::channel();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().max_blocking_threads(16).build()?;
        let encrypted = tls.is_some();
        let thread = std::thread::Builder::new().name("console".to_owned()).spawn(move || {
            runtime.block_on(server::serve(listener, tls, site, stopped));
            runtime.shutdown_background();
        })?;
        Ok(Running { address, encrypted, token, stop: Some(stop), thread: Some(thread) })
    }
}

/// A console that runs until it is dropped.
#[derive(Debug)]
pub struct Running {
    address: SocketAddr,
    encrypted: bool,
    token: String,
    stop: Option<tokio::sync::oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Running {
    /// Where the console listens.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The console's URL, including the access token.
    #[must_use]
    pub fn url(&self) -> String {
        let scheme = if self.encrypted { "https" } else { "http" };
        format!("{scheme}://{}/?token={}", self.address, self.token)
    }

    /// Blocks for as long as the server runs.
    pub fn wait(mut self) {
        if let Some(thread) = self.thread.take() {
            // What went wrong there has been printed.
            let _ = thread.join();
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if let Some(stop) = self.stop.take() {
            // It may have ended before.
            let _ = stop.send(());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Read, Write};
    use std::net::TcpStream;

    fn ask(address: SocketAddr, request: &str) -> String {
        let mut stream = TcpStream::connect(address).unwrap();
        stream.set_read_timeout(Some(std::time::Duration::from_secs(20))).unwrap();
        stream.write_all(request.as_bytes()).unwrap();
        let mut answer = Vec::new();
        // It may end with a reset where a request was too long to be read.
        let _ = stream.read_to_end(&mut answer);
        String::from_utf8_lossy(&answer).into_owned()
    }

    #[test]
    fn every_response_has_security_headers() {
        let running = Console::of_nodes([PathBuf::from("/nowhere")]).token("0123456789abcdef").start().unwrap();
        let rest = "Host: localhost\r\nCookie: metronome-PORT=0123456789abcdef\r\nConnection: close\r\n\r\n";
        let rest = rest.replace("PORT", &running.address().port().to_string());
        let long = format!("POST /change HTTP/1.1\r\nContent-Length: 900000\r\n{rest}{}", "x".repeat(900_000));
        for (request, status) in [
            (format!("GET / HTTP/1.1\r\n{rest}"), 200),
            (format!("GET /nowhere HTTP/1.1\r\n{rest}"), 404),
            (format!("DELETE / HTTP/1.1\r\n{rest}"), 405),
            (format!("POST /change HTTP/1.1\r\nContent-Length: 0\r\n{rest}"), 403),
            ("GET / HTTP/1.1\r\nHost: evil.example\r\nConnection: close\r\n\r\n".to_owned(), 421),
            (long, 413),
        ] {
            let answer = ask(running.address(), &request);
            assert!(answer.starts_with(&format!("HTTP/1.1 {status} ")), "{answer}");
            for header in [
                "content-security-policy: default-src 'self'",
                "cache-control: no-store",
                "x-content-type-options: nosniff",
            ] {
                assert!(answer.contains(header), "{answer}");
            }
        }
    }

    #[test]
    fn other_machines_need_a_password() {
        let refused = Console::of_nodes([]).listen("0.0.0.0:0".parse().unwrap()).start().unwrap_err();
        assert!(refused.to_string().contains("passwords"), "{refused}");
        assert!(Console::of_nodes([]).token("short").start().is_err());
    }
}
