//! The machines of a test network, and how its event loop drives them.

use super::{Boot, Effect, Process};
use crate::services::{FileWrite, Ticket};
use crate::wire::NodeId;
use bytes::Bytes;
use rand::RngExt;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use testnet::{Driver, LinkProfile, Path};

/// The least and the greatest time of a datagram and of a write, in microseconds.
const NETWORK_DELAY: (u64, u64) = (200, 1200);
const DISK_DELAY: (u64, u64) = (500, 5000);

#[derive(Clone)]
pub(super) enum Input {
    Datagram(SocketAddr, Bytes),
    Stored(Ticket),
}

pub(super) type Program<P> = Box<dyn FnMut(Boot) -> Result<P, String>>;

pub(super) struct Machine<P: Process> {
    pub(super) id: NodeId,
    pub(super) program: Program<P>,
    pub(super) process: Option<P>,
    /// Machines on the same side reach each other.
    pub(super) side: u32,
    pub(super) file: Vec<u8>,
    pub(super) ring_sequence: u64,
    pub(super) is_disk_broken: bool,
    pub(super) outputs: Vec<P::Output>,
    writing: Option<(Ticket, FileWrite)>,
}

pub(super) struct World<P: Process> {
    pub(super) net: testnet::Network<Input>,
    pub(super) machines: Vec<Machine<P>>,
}

impl<P: Process> World<P> {
    pub(super) fn new(seed: u64) -> Self {
        let profile = LinkProfile::delayed(NETWORK_DELAY.0, NETWORK_DELAY.1);
        Self { net: testnet::Network::new(seed, 0, profile), machines: Vec::new() }
    }

    pub(super) fn add_machine(&mut self, id: NodeId, program: Program<P>) {
        let (file, outputs) = Default::default();
        let (process, writing, is_disk_broken) = (None, None, false);
        self.machines.push(Machine {
            id,
            program,
            process,
            side: 0,
            file,
            ring_sequence: 0,
            is_disk_broken,
            outputs,
            writing,
        });
        let (net, count) = (&mut self.net, self.machines.len());
        net.paths = vec![vec![Path::default(); count]; count];
        net.paused_until.push(Duration::ZERO);
        net.backlog.push(Vec::new());
    }

    /// Leaves an unfinished write as a power failure may: not begun, half done, or done.
    pub(super) fn interrupt_write(&mut self, at: usize) {
        let (machine, rng) = (&mut self.machines[at], &mut self.net.rng);
        match machine.writing.take() {
            Some((_, FileWrite::Append { at, bytes })) if rng.random() => {
                let bytes = bytes.slice(..rng.random_range(0..=bytes.len()));
                FileWrite::Append { at, bytes }.apply_to(&mut machine.file);
            }
            Some((_, write)) if rng.random() => write.apply_to(&mut machine.file),
            _ => {}
        }
    }
}

impl<P: Process> Driver for World<P> {
    type Input = Input;

    fn net(&mut self) -> &mut testnet::Network<Input> {
        &mut self.net
    }

    fn poll_timeout(&self, at: usize) -> Option<Duration> {
        let process = self.machines[at].process.as_ref()?;
        if self.net.backlog[at].is_empty() { process.poll_timeout() } else { Some(self.net.now) }
    }

    fn handle_timeout(&mut self, at: usize) {
        self.handle_backlog(at);
        if let Some(process) = &mut self.machines[at].process {
            process.handle_timeout(self.net.now);
        }
    }

    fn handle_input(&mut self, at: usize, input: Input) {
        let (now, machine) = (self.net.now, &mut self.machines[at]);
        let Some(process) = &mut machine.process else { return };
        match input {
            Input::Datagram(from, datagram) => process.handle_datagram(now, from, datagram),
            Input::Stored(ticket) if machine.writing.as_ref().is_none_or(|(writing, _)| *writing != ticket) => {}
            Input::Stored(ticket) if machine.is_disk_broken => {
                process.handle_stored(now, ticket, Err(io::ErrorKind::StorageFull.into()));
                self.interrupt_write(at);
            }
            Input::Stored(ticket) => {
                machine.writing.take().iter().for_each(|(_, write)| write.apply_to(&mut machine.file));
                process.handle_stored(now, ticket, Ok(()));
            }
        }
    }

    fn drain(&mut self, at: usize) {
        while let Some(process) = &mut self.machines[at].process
            && let Some(effect) = process.poll_effect()
        {
            let from = process.address();
            match effect {
                Effect::Transmit(to, datagram) => {
                    let side = self.machines[at].side;
                    let listens = |it: &Machine<P>| it.process.as_ref().is_some_and(|process| process.address() == to);
                    if let Some(receiver) = self.machines.iter().position(|it| it.side == side && listens(it)) {
                        self.net.send(at, receiver, Input::Datagram(from, datagram));
                    }
                }
                Effect::Store(ticket, write) => {
                    self.machines[at].writing = Some((ticket, write));
                    let delay = Duration::from_micros(self.net.rng.random_range(DISK_DELAY.0..=DISK_DELAY.1));
                    self.net.schedule(delay, at, Input::Stored(ticket));
                }
                Effect::RingSequence(sequence) => self.machines[at].ring_sequence = sequence,
                Effect::Output(output) => self.machines[at].outputs.push(output),
            }
        }
    }
}
