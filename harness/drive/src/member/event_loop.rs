//! The loop that serves a ring member on real sockets.
//!
//! An [iteration](fn@iterate) waits for datagrams, timers and the descriptors of the [`Driver`], gives the member what
//! has come, and [carries out](carry_out) what it answers. A member alone, a whole node and a member of a fleet differ
//! only in their `Driver`.
//!
//! If the token is late, the others declare the member lost. So a driver's methods do not wait.

use crate::ring::RingError;
use crate::transport::Transport;
use std::ops::ControlFlow;
use std::os::fd::BorrowedFd;
use std::time::Duration;
use totem_core::member::{Member, Output};

/// While the member does not listen, how often the driver is asked whether that still holds.
const RECHECK_INTERVAL: Duration = Duration::from_millis(20);

/// What a member attends to during an iteration. Datagrams that it does not take stay in their sockets, so that the
/// others go on without it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Attention {
    /// Datagrams and timers.
    All,
    /// Only timers: it soon finds itself alone.
    Timers,
    /// Neither: it is paused.
    Nothing,
}

/// The owner of a member: what it adds to an iteration, in the order of the calls.
pub trait Driver {
    /// Whether [`take`](Self::take) only collects outputs. Otherwise datagrams leave before each call, so that the
    /// token does not wait for it.
    const COLLECTS: bool = false;

    /// The member.
    fn member(&mut self) -> &mut Member;

    /// What reads the member's time.
    fn clock(&self) -> impl Fn() -> Duration + use<Self>;

    /// What the member attends to in the iteration that begins.
    fn attention(&mut self, _now: Duration) -> Attention {
        Attention::All
    }

    /// When to end the wait at the latest, apart from the member's timers.
    fn poll_timeout(&self) -> Option<Duration>;

    /// What else to wait for until it is readable.
    fn fds(&self) -> Vec<BorrowedFd<'_>>;

    /// The wait is over, and should have been at `due` at the latest. `ready` says which of [`fds`](Self::fds) are.
    /// This is the place for commands and requests: what they send leaves with a token that has just come. `Break` ends
    /// the loop.
    fn woken(&mut self, transport: &mut Transport, due: Option<Duration>, ready: &[bool]) -> ControlFlow<()>;

    /// Offers the member messages that wait for it. Returns whether it took any.
    fn offer(&mut self) -> bool {
        false
    }

    /// The member's next output.
    fn poll_output(&mut self) -> Option<Output> {
        self.member().poll_output()
    }

    /// Has a ring sequence written to disk: before it returns, or else later for a member that
    /// [reserves sequence numbers](Member::reserve_sequences).
    ///
    /// # Errors
    /// If it cannot be written, and the member must not go on.
    fn store(&mut self, sequence: u64) -> Result<(), RingError>;

    /// Takes any other output but datagrams, and the log lines of the sockets.
    fn take(&mut self, output: Output);

    /// All outputs are taken, and all datagrams have left.
    fn sent(&mut self) {}

    /// Does what may wait until the token is passed on. Returns whether that may have produced more outputs.
    fn work(&mut self, _ready: &[bool]) -> bool {
        false
    }

    /// The iteration is over.
    fn turned(&mut self) {}
}

/// Serves a member until its driver ends the loop.
///
/// # Errors
/// As [`iterate()`].
pub fn run(driver: &mut impl Driver, transport: &mut Transport) -> Result<(), RingError> {
    carry_out(driver, transport)?;
    while iterate(driver, transport)?.is_continue() {}
    Ok(())
}

/// Waits once, and handles all that has come. Earlier outputs must have been [carried out](carry_out).
///
/// # Errors
/// If the sockets cannot be read any more, or a ring sequence cannot be stored.
pub fn iterate(driver: &mut impl Driver, transport: &mut Transport) -> Result<ControlFlow<()>, RingError> {
    match wait(driver, transport)? {
        ControlFlow::Break(()) => carry_out(driver, transport).map(ControlFlow::Break),
        ControlFlow::Continue(woken) => finish(driver, transport, woken).map(ControlFlow::Continue),
    }
}

/// An iteration between its halves.
#[derive(Debug)]
pub struct Woken {
    attention: Attention,
    ready: Vec<bool>,
}

/// The first half of an iteration, up to [`Driver::woken`]. Datagrams stay in their sockets.
///
/// # Errors
/// If the system cannot wait.
pub fn wait(driver: &mut impl Driver, transport: &mut Transport) -> Result<ControlFlow<(), Woken>, RingError> {
    let now = driver.clock()();
    let attention = driver.attention(now);
    let (listening, running) = (attention == Attention::All, attention != Attention::Nothing);
    let timer = driver.member().poll_timeout().filter(|_| running);
    let due = [timer, driver.poll_timeout(), (!listening).then(|| now + RECHECK_INTERVAL)].into_iter().flatten().min();
    let wait = due.map(|at| at.saturating_sub(now));
    let ready = transport.wait(wait, listening, &driver.fds()).map_err(RingError::Poll)?;
    Ok(driver.woken(transport, due, &ready).map_continue(|()| Woken { attention, ready }))
}

/// The second half: the member gets what has come, and its answers are carried out.
///
/// # Errors
/// As [`iterate()`].
pub fn finish(driver: &mut impl Driver, transport: &mut Transport, woken: Woken) -> Result<(), RingError> {
    let Woken { attention, ready } = woken;
    // One of the datagrams that wait may be the token: it takes along what is there when it comes.
    driver.offer();
    if attention != Attention::Nothing {
        let clock = driver.clock();
        transport.serve(driver.member(), clock, attention == Attention::All).map_err(RingError::Poll)?;
    }
    transport.take_log().into_iter().for_each(|line| driver.take(Output::Log(line)));
    carry_out(driver, transport)?;

    if driver.work(&ready) {
        carry_out(driver, transport)?;
    }
    driver.turned();
    Ok(())
}

/// Carries out the member's outputs, in order, until it has none and takes no more messages.
///
/// # Errors
/// If a ring sequence cannot be stored.
pub fn carry_out<D: Driver>(driver: &mut D, transport: &mut Transport) -> Result<(), RingError> {
    let mut is_flushed = false;
    loop {
        while let Some(output) = driver.poll_output() {
            match output {
                Output::Transmit { link, to, datagram } => {
                    transport.queue(link.0, to, datagram);
                    is_flushed = false;
                }
                Output::PersistRingSequence(sequence) => driver.store(sequence)?,
                other => {
                    if !D::COLLECTS && !is_flushed {
                        transport.flush();
                        is_flushed = true;
                    }
                    driver.take(other);
                }
            }
        }
        if !driver.offer() {
            break;
        }
    }
    transport.flush();
    driver.sent();
    Ok(())
}
