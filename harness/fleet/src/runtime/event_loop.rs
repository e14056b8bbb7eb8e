//! The event loop thread of the services. It also drives [the ring](super::ring) between their steps.

use super::background::{BackgroundTasks, Task};
use super::engine::{Core, Handle, Input, Mailbox, Shared};
use super::inbox::Inbox;
use super::ring::{Parts, Ring, RingEvent};
use super::vm_pauses::WallClock;
use crate::ChangeError;
use crate::config::discovery;
use crate::store::{Stored, Writer};
use crate::watcher::listener;
use harness_drive::{queues, threads};
use std::collections::VecDeque;
use std::io;
use std::net::TcpListener;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Arc, mpsc};
use std::time::Duration;
use totem_core::link::VmEvent;

/// The time spent on ring events per iteration.
const EVENT_BUDGET: Duration = Duration::from_millis(20);
/// The number of inputs handled before their outputs are processed.
const INPUT_BATCH: usize = 1024;

/// An event loop that has not started yet.
pub(crate) struct Engine {
    pub(crate) core: Core,
    pub(crate) ring: Parts,
    pub(crate) listener: Option<TcpListener>,
}

struct Loop {
    core: Core,
    inbox: Inbox,
    ring: Ring,
    shared: Arc<Shared>,
    disk: Option<Writer>,
    wall_clock: WallClock,
    tasks: BackgroundTasks,
    /// Ring events that the services have not handled yet, with their arrival times.
    events: VecDeque<(Duration, RingEvent)>,
}

impl Engine {
    /// Starts the loop. `disk` starts the storage thread, given a completion callback.
    pub(crate) fn start(
        self,
        disk: impl FnOnce(Box<dyn Fn(Stored) + Send>) -> io::Result<Option<Writer>>,
    ) -> io::Result<Handle> {
        let (sender, inputs) = mpsc::channel();
        let (shared, core) = (self.core.shared.clone(), self.core);
        let ((waker, wakeups), rings) = (queues::orders()?, queues::orders()?);
        let inbox = Inbox::new(inputs, waker.clone());
        let mut mailbox = Mailbox::new(sender, shared.clone());
        mailbox.waker = Some(waker);
        let (from_disk, ring_stored) = (mailbox.clone(), rings.0.clone());
        let disk = disk(Box::new(move |stored| {
            let done = match stored {
                Stored::Ring(number) => {
                    ring_stored.give(number);
                    Ok(None)
                }
                Stored::State(ticket) => Ok(Some(ticket)),
                Stored::Failed(reason) => Err(reason),
                Stored::Capacity(bytes) => {
                    from_disk.submit(move |core| core.services.handle_capacity(core.clock.now(), bytes));
                    return;
                }
            };
            // The result is not needed if the loop has ended.
            from_disk.send(Input::Stored(done));
        }))?;
        let mut tasks: Vec<Task> = vec![Box::pin(discovery::follow(mailbox.clone()))];
        if let Some((listener, watchers)) = self.listener.zip(core.config.watchers) {
            tasks.push(Box::pin(listener::serve(listener, watchers.into(), mailbox.clone())));
        }
        let tasks = BackgroundTasks::start(tasks)?;
        let connection = core.services.connection();
        let ring = Ring::start(self.ring, connection, wakeups, disk.as_ref().and_then(Writer::jobs), rings)?;
        let (end, ended) = mpsc::channel();
        let serve =
            Loop { core, inbox, ring, shared, disk, tasks, wall_clock: WallClock::read(), events: VecDeque::new() };
        let thread = threads::spawn("fleet", move || serve.run(end))?;
        Ok(Handle::new(mailbox, ended, thread.thread().id()))
    }
}

impl Loop {
    fn run(mut self, end: mpsc::Sender<()>) {
        // After a panic too, reads continue on the last replica.
        let result = catch_unwind(AssertUnwindSafe(|| while self.run_once().is_some() {}));
        self.end();
        drop(end);
        result.unwrap_or_else(|panic| resume_unwind(panic));
    }

    /// Runs one iteration. Returns `None` when the member has left.
    fn run_once(&mut self) -> Option<()> {
        let asked = self.core.answers.len();
        // Before anything is sent: a view that has ended must no longer renew the lease.
        self.drain_outputs();
        if asked == 1 && self.core.answers.is_empty() && self.inbox.spin() {
            self.timed(Self::take_inputs);
            self.drain_outputs();
        }
        let core = &mut self.core;
        let gone = core.has_left();
        let due = [core.services.poll_timeout(), core.leave_deadline, core.reconfiguration.retry_at, core.next_timer()];
        let due = due.into_iter().flatten().fold(core.monitor.due, Duration::min);
        let due = || if !gone && self.events.is_empty() && self.inbox.may_wait() { due } else { Duration::ZERO };
        let woken = self.ring.wait(&mut core.services, &mut core.ring_commands, due).filter(|_| !gone)?;
        self.inbox.woken();
        // Requests first, so that they share datagrams with the replies to other members.
        self.timed(Self::take_inputs);
        let events = self.ring.serve(&mut self.core.services, woken)?;
        let now = self.timed(|this, now| this.handle_events(now, events));
        if self.core.services.poll_timeout().is_some_and(|at| at <= now) {
            self.ring.busy(Some(now));
            // A member with a stopped state resigns when its lease ends, and the ring may have renewed that.
            self.drain_outputs();
            self.core.services.handle_timeout(now);
        }
        if self.core.reconfiguration.retry_at.is_some_and(|at| at <= now) {
            self.core.run_deferred();
        }
        Some(())
    }

    /// Runs `work`, which may call user code, after checking for a VM pause. Passes it the start time, and returns the
    /// end time.
    fn timed(&mut self, work: impl FnOnce(&mut Self, Duration)) -> Duration {
        let started = self.core.clock.now();
        self.check_vm_pause(started);
        work(self, started);
        let now = self.core.clock.now();
        self.core.note_busy(now.saturating_sub(started));
        now
    }

    fn end(self) {
        let Loop { core, ring, disk, tasks, .. } = self;
        // Free the address and the directory before `leave` returns, so that its caller can rejoin immediately.
        drop((ring, disk, tasks));
        core.end();
    }

    /// Handles a batch of inputs.
    fn take_inputs(&mut self, mut now: Duration) {
        for _ in 0..INPUT_BATCH {
            let Some(input) = self.inbox.take() else { return };
            self.ring.busy(Some(now));
            if matches!(input, Input::Stored(_) | Input::HandlesDropped) {
                self.check_vm_pause(now);
            }
            match input {
                Input::Request(request, caller) => {
                    // Fast enough to skip reading the clock again.
                    self.core.request_at(now, request, caller);
                    continue;
                }
                Input::Command(command) => command(&mut self.core),
                Input::Stored(done) => self.core.stored(done),
                Input::HandlesDropped => self.core.leave(None),
            }
            now = self.core.clock.now();
        }
    }

    /// Ends the lease if the clock has stopped, and asks the other members if it may have.
    fn check_vm_pause(&mut self, now: Duration) {
        let Loop { core, shared, wall_clock, .. } = self;
        shared.vm_clock.settle(|start| {
            match start {
                Some(start) => core.services.handle_vm_event(now, VmEvent::Rollback(start)),
                None => core.services.handle_suspended(now),
            }
            shared.publish_lease(&mut core.services);
        });
        // An administrator may have set the clock, so a jump alone does not end the lease.
        if wall_clock.jumps_to(WallClock::read()) {
            core.services.handle_suspected_pause(now);
        }
    }

    /// Handles ring events within a time budget: a lagging member must still report its lag and answer its handles.
    fn handle_events(&mut self, started: Duration, events: Vec<RingEvent>) {
        debug_assert!(
            self.events.back().is_none_or(|(since, _)| *since <= started),
            "the first event is not the oldest"
        );
        self.events.extend(events.into_iter().map(|event| (started, event)));
        while let Some((_, event)) = self.events.pop_front() {
            let now = self.core.clock.now();
            self.handle_event(now, event);
            if now > started + EVENT_BUDGET {
                break;
            }
        }
        let oldest = self.events.front().map(|(since, _)| *since);
        if let Some(since) = oldest {
            self.core.services.handle_backlog(self.core.clock.now(), since);
        }
        self.ring.behind(oldest);
    }

    fn handle_event(&mut self, now: Duration, event: RingEvent) {
        self.ring.busy(Some(now));
        match event {
            RingEvent::Output(output) => {
                self.core.services.handle_output(now, &output);
                self.ring.handled(&output);
            }
            RingEvent::Visit(visit) => {
                self.core.note_visit(visit);
                self.core.services.handle_visit(now, visit);
            }
            RingEvent::VmPause(event) => self.core.services.handle_vm_event(now, event),
            RingEvent::Lists(lists) => self.core.reconcile_lists(*lists),
            RingEvent::Secret(changed) => {
                self.core.secret_changed(changed.map_err(|error| ChangeError::Secret(error.to_string())))
            }
        }
    }

    fn drain_outputs(&mut self) {
        while let Some(output) = self.core.services.poll_output() {
            if let Some(job) = self.core.take_output(output)
                && let Some(disk) = &self.disk
            {
                disk.write(job);
            }
        }
        self.core.publish(self.core.clock.now());
    }
}
