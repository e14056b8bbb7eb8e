//! The example services: an address, a web server behind it, and the database that it asks.

use super::plan::{MACHINES, Plan};
use harness_client::playground::Folder;
use std::fs;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// The timeout for connecting and reading.
const IO_TIMEOUT: Duration = Duration::from_secs(2);
/// Requests that are answered at the same time.
const MAX_CLIENTS: usize = 32;

/// A connection handler.
type Serve = Box<dyn Fn(TcpStream) -> io::Result<()> + Send + Sync>;

/// Runs a service until it is ended.
///
/// # Errors
/// There is no such service, or its address is taken.
pub(super) fn run(place: &Folder, name: &str, machine: &str) -> io::Result<()> {
    let plan = Plan::read(place)?;
    let unknown = |what: &str| io::Error::new(io::ErrorKind::InvalidInput, format!("the playground has no {what}"));
    let number = MACHINES.iter().position(|known| *known == machine).ok_or_else(|| unknown(machine))?;
    let (own, serve): (SocketAddr, Serve) = match name {
        "address" => (plan.shop(), Box::new(move |client| forward(&client, plan.web(number)))),
        "web" => {
            let machine = machine.to_owned();
            (plan.web(number), Box::new(move |client| show(client, &plan, &machine)))
        }
        "database" => {
            let (file, machine) = (Mutex::new(place.disk().join("visitors")), machine.to_owned());
            (plan.database(), Box::new(move |client| count(client, &file, &machine)))
        }
        _ => return Err(unknown(name)),
    };
    // Leaves the session of the agent, whose processes are killed when it exits.
    let _ = rustix::process::setsid();
    let listener = TcpListener::bind(own)?;
    let note = place.run(machine).join(format!("{name}.pid"));
    fs::write(note.with_extension("new"), std::process::id().to_string())?;
    fs::rename(note.with_extension("new"), note)?;
    let (serve, busy) = (Arc::new(serve), Arc::new(AtomicUsize::new(0)));
    for client in listener.incoming() {
        let Ok(client) = client else {
            // Probably a temporary lack of file descriptors.
            std::thread::sleep(Duration::from_millis(100));
            continue;
        };
        if busy.fetch_add(1, Ordering::Relaxed) >= MAX_CLIENTS {
            busy.fetch_sub(1, Ordering::Relaxed);
            continue;
        }
        let (serve, busy) = (serve.clone(), busy.clone());
        harness_drive::threads::spawn_or_run("client", move || {
            // An error means that the client has gone.
            let _ = client.set_read_timeout(Some(IO_TIMEOUT)).and_then(|()| serve(client));
            busy.fetch_sub(1, Ordering::Relaxed);
        });
    }
    Ok(())
}

/// The address service: proxies a connection to the web server on the same machine.
fn forward(client: &TcpStream, target: SocketAddr) -> io::Result<()> {
    let server = TcpStream::connect_timeout(&target, IO_TIMEOUT)?;
    server.set_read_timeout(Some(IO_TIMEOUT))?;
    std::thread::scope(|both| {
        std::thread::Builder::new().spawn_scoped(both, || {
            let _ = io::copy(&mut &*client, &mut &server);
            let _ = server.shutdown(Shutdown::Write);
        })?;
        let copied = io::copy(&mut &server, &mut &*client);
        let _ = client.shutdown(Shutdown::Both);
        copied.map(drop)
    })
}

/// The web server: one page, which browsers read again every second.
fn show(mut client: TcpStream, plan: &Plan, machine: &str) -> io::Result<()> {
    let mut lines = BufReader::new((&client).take(16_384)).lines();
    let request = lines.next().transpose()?.unwrap_or_default();
    for line in lines {
        if line?.is_empty() {
            break;
        }
    }
    let path = request.split(' ').nth(1).unwrap_or_default();
    let (status, text) = if path == "/" {
        let answer = || -> io::Result<String> {
            let mut answer = String::new();
            let database = TcpStream::connect_timeout(&plan.database(), IO_TIMEOUT)?;
            database.set_read_timeout(Some(IO_TIMEOUT))?;
            database.take(200).read_to_string(&mut answer)?;
            Ok(answer)
        };
        let counted = answer().unwrap_or_else(|_| "the database does not answer\n".to_owned());
        ("200 OK", format!("web on {machine}; {counted}"))
    } else {
        ("404 Not Found", "the shop is at /\n".to_owned())
    };
    let length = text.len();
    write!(
        client,
        "HTTP/1.1 {status}\r\nContent-Type: text/plain; charset=utf-8\r\n\
         Content-Length: {length}\r\nRefresh: 1\r\n\
         Connection: close\r\n\r\n{text}"
    )
}

/// The database: counts requests on the shared disk.
fn count(mut client: TcpStream, file: &Mutex<PathBuf>, machine: &str) -> io::Result<()> {
    let file = file.lock().unwrap_or_else(PoisonError::into_inner);
    let before: u64 = fs::read_to_string(&*file).ok().and_then(|text| text.trim().parse().ok()).unwrap_or(0);
    let visitors = before.saturating_add(1);
    fs::write(file.with_extension("new"), visitors.to_string())?;
    fs::rename(file.with_extension("new"), &*file)?;
    writeln!(client, "visitor {visitors}, says the database on {machine}")
}
