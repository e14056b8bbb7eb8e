//! `metronome metrics`: metrics for Prometheus that no other exporter has [HC-6.6].
//!
//! This is a separate process that uses the control socket like any tool, so connections from outside never reach the
//! node.

mod counts;

use crate::signals;
use clap::Parser;
use counts::Counts;
use harness_client::NodeClient;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// The maximum number of requests that are answered at the same time. Further ones are refused.
const AT_ONCE: usize = 8;
/// How long a client may take to send a request, and to read the answer.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(5);
/// The largest request. Those of Prometheus are shorter.
const LONGEST: usize = 8 * 1024;

/// Serve metrics of the engine to Prometheus: recovery times, decisions, operations, fencing, and the longest iteration
/// of the ring's event loop.
///
/// It complements ha_cluster_exporter, which works with this engine's tools as it does with those of Corosync and
/// Pacemaker. Only this machine can connect, unless --listen says otherwise.
#[derive(Parser)]
#[command(name = "metronome metrics")]
pub struct Arguments {
    /// Where to answer; the path is /metrics.
    #[arg(long, value_name = "ADDRESS:PORT", default_value = "127.0.0.1:9665")]
    listen: SocketAddr,
    /// The socket of the node on this machine; the default is $METRONOME_SOCKET.
    #[arg(long, value_name = "PATH")]
    socket: Option<String>,
    /// Print the metrics once and exit.
    #[arg(long)]
    once: bool,
}

/// `metrics`: serve metrics to Prometheus.
pub fn metrics(args: &[String]) -> ExitCode {
    harness_tool::options::run("metrics", args, |arguments: &Arguments| {
        let mut counts = Counts::new(NodeClient::at(arguments.socket.as_deref()), !arguments.once);
        if arguments.once {
            harness_tool::print(&counts.text());
            return Ok(());
        }
        serve(arguments.listen, counts).map_err(|error| format!("{}: {error}", arguments.listen))
    })
}

fn serve(at: SocketAddr, counts: Counts) -> io::Result<()> {
    signals::end_at_once()?;
    let listener = TcpListener::bind(at)?;
    println!("metrics are at http://{}/metrics", listener.local_addr()?);
    let (counts, busy) = (Arc::new(Mutex::new(counts)), Arc::new(AtomicUsize::new(0)));
    for stream in listener.incoming() {
        let Ok(stream) = stream else {
            // Probably a temporary lack of file descriptors.
            std::thread::sleep(Duration::from_millis(100));
            continue;
        };
        if busy.load(Ordering::Relaxed) >= AT_ONCE {
            continue;
        }
        busy.fetch_add(1, Ordering::Relaxed);
        let (counts, busy) = (counts.clone(), busy.clone());
        harness_drive::threads::spawn_or_run("metrics", move || {
            // An error means that the client has gone.
            let _ = answer(stream, || counts.lock().unwrap_or_else(PoisonError::into_inner).text());
            busy.fetch_sub(1, Ordering::Relaxed);
        });
    }
    Ok(())
}

/// The first line of a request. The rest is read and ignored.
fn request(stream: &mut TcpStream) -> io::Result<String> {
    let begin = Instant::now();
    let (mut request, mut piece) = (Vec::new(), [0; 1024]);
    while !request.windows(4).any(|end| end == b"\r\n\r\n") {
        let left = CLIENT_TIMEOUT.checked_sub(begin.elapsed()).filter(|left| !left.is_zero());
        stream.set_read_timeout(Some(left.ok_or(io::ErrorKind::TimedOut)?))?;
        match stream.read(&mut piece)? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            n => request.extend_from_slice(&piece[..n]),
        }
        if request.len() > LONGEST {
            return Err(io::ErrorKind::InvalidData.into());
        }
    }
    let line = request.split(|&byte| byte == b'\r').next().unwrap_or_default();
    Ok(String::from_utf8_lossy(line).into_owned())
}

fn answer(mut stream: TcpStream, text: impl FnOnce() -> String) -> io::Result<()> {
    stream.set_write_timeout(Some(CLIENT_TIMEOUT))?;
    let line = request(&mut stream)?;
    let mut words = line.split(' ');
    let (method, path) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
    let (status, text) = match (method, path.split('?').next().unwrap_or_default()) {
        ("GET" | "HEAD", "/metrics") => ("200 OK", text()),
        ("GET" | "HEAD", "/") => ("200 OK", "metrics are at /metrics\n".to_owned()),
        ("GET" | "HEAD", _) => ("404 Not Found", "metrics are at /metrics\n".to_owned()),
        _ => ("405 Method Not Allowed", "only GET\n".to_owned()),
    };
    let length = text.len();
    let head = format!(
        "HTTP/1.1 {status}\r\nContent-Type: text/plain; version=0.0.4; charset=utf-8\r\n\
         Content-Length: {length}\r\nConnection: close\r\n\
         \r\n"
    );
    stream.write_all(head.as_bytes())?;
    if method != "HEAD" {
        stream.write_all(text.as_bytes())?;
    }
    stream.flush()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prometheus_is_answered_and_others_are_turned_away() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let ask = |request: &str| {
            let mut stream = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
            stream.write_all(request.as_bytes()).unwrap();
            stream.shutdown(std::net::Shutdown::Write).unwrap();
            let _ = answer(listener.accept().unwrap().0, || "metronome_up 1\n".to_owned());
            let mut said = String::new();
            let _ = stream.read_to_string(&mut said);
            said
        };
        let said = ask("GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n");
        assert!(said.starts_with("HTTP/1.1 200 OK\r\n") && said.ends_with("\r\n\r\nmetronome_up 1\n"), "{said}");
        assert!(ask("GET /etc/passwd HTTP/1.1\r\n\r\n").starts_with("HTTP/1.1 404"));
        assert!(ask("POST /metrics HTTP/1.1\r\n\r\n").starts_with("HTTP/1.1 405"));
        assert_eq!(ask("GET /metrics"), "");
    }
}
