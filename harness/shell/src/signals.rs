//! Signal handling for all daemons. SIGTERM, SIGINT and SIGQUIT request a clean shutdown, and SIGHUP a reload of the
//! configuration. SIGUSR1 and SIGUSR2, which make other cluster daemons dump their state, are ignored.
//!
//! Programs that it starts get all signals as usual, since handlers end with `execve(2)`; SIGPIPE is ignored by every
//! Rust program, and is given back to the programs that it starts.

use std::future::Future;
use std::io;
use std::pin::Pin;
use std::thread;
use std::time::Duration;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::Instant;

/// Signals that come within this time are one request: `timeout(1)` and terminals send theirs to a process and to its
/// whole group.
const DEBOUNCE: Duration = Duration::from_millis(100);

/// What a signal asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignalRequest {
    /// Shut down.
    End,
    /// Reload the configuration.
    Reread,
}

/// From here on, no signal but SIGKILL ends this process unless it listens. Needs a tokio runtime.
pub fn hold() -> io::Result<()> {
    use SignalKind as Kind;
    let all = [Kind::terminate(), Kind::interrupt(), Kind::quit(), Kind::hangup()];
    // A handler stays when its listener is dropped.
    all.into_iter().chain([Kind::user_defined1(), Kind::user_defined2()]).try_for_each(|kind| signal(kind).map(drop))
}

/// Listens for SIGHUP. Needs a tokio runtime.
pub fn hangup() -> io::Result<Signal> {
    signal(SignalKind::hangup())
}

/// A future that completes at the `count`th request to end. Needs a tokio runtime.
pub fn ends(count: usize) -> io::Result<Pin<Box<dyn Future<Output = ()> + Send>>> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut quit = signal(SignalKind::quit())?;
    Ok(Box::pin(async move {
        let (mut heard, mut last) = (0, None);
        while heard < count {
            tokio::select! {
                _ = terminate.recv() => {}
                _ = interrupt.recv() => {}
                _ = quit.recv() => {}
            }
            if last.replace(Instant::now()).is_none_or(|last| last.elapsed() > DEBOUNCE) {
                heard += 1;
            }
        }
    }))
}

/// Calls `act` for each request, in a thread of its own, until one is to end. For services without a tokio runtime.
pub fn watch(mut act: impl FnMut(SignalRequest) + Send + 'static) -> io::Result<()> {
    let runtime = crate::runtime()?;
    let (mut end, mut hangup) = {
        let _inside = runtime.enter();
        hold()?;
        (ends(1)?, hangup()?)
    };
    let listen = async move {
        loop {
            tokio::select! {
                () = &mut end => return act(SignalRequest::End),
                _ = hangup.recv() => act(SignalRequest::Reread),
            }
        }
    };
    thread::Builder::new().name("signals".to_owned()).spawn(move || runtime.block_on(listen))?;
    Ok(())
}

/// Exits immediately on a shutdown request, for daemons that have nothing to clean up.
pub fn end_at_once() -> io::Result<()> {
    watch(|request| {
        if request == SignalRequest::End {
            std::process::exit(0)
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustix::process::{Signal as Number, getpid, kill_process};

    #[tokio::test(start_paused = true)]
    async fn requests_are_counted_and_nothing_else_ends_a_service() {
        hold().unwrap();
        let (mut once, mut twice, mut hangup) = (ends(1).unwrap(), ends(2).unwrap(), hangup().unwrap());
        let send = |number| kill_process(getpid(), number).unwrap();
        for number in [Number::USR1, Number::USR2, Number::HUP] {
            send(number);
        }
        hangup.recv().await.unwrap();
        let soon = Duration::from_millis(20);
        assert!(tokio::time::timeout(soon, &mut once).await.is_err(), "none of these ends it");
        send(Number::TERM);
        once.await;
        send(Number::TERM);
        assert!(tokio::time::timeout(soon, &mut twice).await.is_err(), "the same request, sent to the group, too");
        tokio::time::sleep(2 * DEBOUNCE).await;
        send(Number::QUIT);
        twice.await;
    }
}
