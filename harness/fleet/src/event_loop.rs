//! The event loop thread of the services. It also drives [the ring](super::ring) between their steps.

use super::engine::{Core, Input, Line, Post, Shared};
use super::errands::{Errand, Errands};
use super::guest::Calendar;
use super::inbox::Inbox;
use super::ring::{News, Parts, Ring};
use super::store::{Stored, Writer};
use super::{door, names};
use harness_drive::{queues, threads};
use std::collections::VecDeque;
use std::io;
use std::net::TcpListener;
use std::sync::{Arc, mpsc};
use std::time::Duration;
use totem_core::link::Lapse;

/// The time spent on ring events per iteration.
const HEARING: Duration = Duration::from_millis(20);
/// The number of inputs handled before their outputs are processed.
const AT_ONCE: usize = 1024;

/// An event loop that has not started yet.
pub(super) struct Engine {
    pub(super) core: Core,
    pub(super) ring: Parts,
    pub(super) door: Option<TcpListener>,
}

struct Loop {
    core: Core,
    inbox: Inbox,
    ring: Ring,
    shared: Arc<Shared>,
    disk: Option<Writer>,
    calendar: Calendar,
    errands: Errands,
    /// Ring events that the services have not handled yet, with their arrival times.
    news: VecDeque<(Duration, News)>,
}

impl Engine {
    /// Starts the loop. `disk` starts the storage thread, given a completion callback.
    pub(super) fn start(
        self,
        disk: impl FnOnce(Box<dyn Fn(Stored) + Send>) -> io::Result<Option<Writer>>,
    ) -> io::Result<Line> {
        let (tell, inputs) = mpsc::channel();
        let (shared, core) = (self.core.shared.clone(), self.core);
        let ((bell, rung), rings) = (queues::orders()?, queues::orders()?);
        let inbox = Inbox::new(inputs, bell.clone());
        let mut post = Post::new(tell, shared.clone());
        post.bell = Some(bell);
        let (from_disk, ring_stored) = (post.clone(), rings.0.clone());
        let disk = disk(Box::new(move |stored| {
            let done = match stored {
                Stored::Ring(number) => {
                    ring_stored.give(number);
                    Ok(None)
                }
                Stored::State(ticket) => Ok(Some(ticket)),
                Stored::Failed(reason) => Err(reason),
            };
            // The result is not needed if the loop has ended.
            from_disk.tell(Input::Stored(done));
        }))?;
        let mut errands: Vec<Errand> = vec![Box::pin(names::follow(post.clone()))];
        if let Some((door, watchers)) = self.door.zip(core.config.watchers) {
            errands.push(Box::pin(door::serve(door, watchers.into(), post.clone())));
        }
        let errands = Errands::start(errands)?;
        let connection = core.services().connection();
        let ring = Ring::start(self.ring, connection, rung, disk.as_ref().and_then(Writer::jobs), rings)?;
        let (end, ended) = mpsc::channel();
        let serve =
            Loop { core, inbox, ring, shared, disk, errands, calendar: Calendar::read(), news: VecDeque::new() };
        let thread = threads::spawn("fleet", move || serve.run(end))?;
        Ok(Line::new(post, ended, thread.thread().id()))
    }
}

impl Loop {
    fn run(mut self, end: mpsc::Sender<()>) {
        while self.turn().is_some() {}
        self.end();
        drop(end);
    }

    /// Runs one iteration. Returns `None` when the member has left.
    fn turn(&mut self) -> Option<()> {
        let asked = self.core.answers.len();
        self.carry_out();
        if asked == 1 && self.core.answers.is_empty() && self.inbox.linger() {
            self.timed(Self::take_inputs);
            self.carry_out();
        }
        let core = &mut self.core;
        let gone = core.is_gone();
        let due = [core.services.poll_timeout(), core.leaves, core.changing.again];
        let due = due.into_iter().flatten().fold(core.review.due, Duration::min);
        let due = || if !gone && self.news.is_empty() && self.inbox.may_wait() { due } else { Duration::ZERO };
        let woken = self.ring.wait(&mut core.services, &mut core.orders, due).filter(|_| !gone)?;
        self.inbox.woken();
        // Requests first, so that they share datagrams with the replies to other members.
        self.timed(Self::take_inputs);
        let news = self.ring.serve(&mut self.core.services, woken)?;
        let now = self.timed(|this, now| this.hear_some(now, news));
        if self.core.services.poll_timeout().is_some_and(|at| at <= now) {
            self.ring.busy(Some(now));
            self.core.services.handle_timeout(now);
        }
        if self.core.changing.again.is_some_and(|at| at <= now) {
            self.core.follow();
        }
        Some(())
    }

    /// Runs `work`, which may call user code, after checking for a VM pause. Passes it the start time, and returns the
    /// end time.
    fn timed(&mut self, work: impl FnOnce(&mut Self, Duration)) -> Duration {
        let begun = self.core.clock.now();
        self.look_at_machine(begun);
        work(self, begun);
        let now = self.core.clock.now();
        self.core.note_busy(now.saturating_sub(begun));
        now
    }

    fn end(self) {
        let Loop { core, ring, disk, errands, .. } = self;
        // Free the address and the directory before `leave` returns, so that its caller can rejoin immediately.
        drop((ring, disk, errands));
        core.end();
    }

    /// Handles a batch of inputs.
    fn take_inputs(&mut self, mut now: Duration) {
        for _ in 0..AT_ONCE {
            let Some(input) = self.inbox.take() else { return };
            self.ring.busy(Some(now));
            if matches!(input, Input::Stored(_) | Input::Alone) {
                self.look_at_machine(now);
            }
            match input {
                Input::Request(request, asker) => {
                    // Fast enough to skip reading the clock again.
                    self.core.request_at(now, request, asker);
                    continue;
                }
                Input::Wish(wish) => wish(&mut self.core),
                Input::Stored(done) => self.core.stored(done),
                Input::Alone => self.core.leave(None),
            }
            now = self.core.clock.now();
        }
    }

    /// Ends the lease if the clock has stopped, and asks the other members if it may have.
    fn look_at_machine(&mut self, now: Duration) {
        let Loop { core, shared, calendar, .. } = self;
        shared.guest.settle(|start| {
            match start {
                Some(start) => core.services.handle_lapse(now, Lapse::SetBack(start)),
                None => core.services.handle_suspended(now),
            }
            shared.tell_lease(&core.services);
        });
        // An administrator may have set the clock, so a jump alone does not end the lease.
        if calendar.jumps_to(Calendar::read()) {
            core.services.handle_doubt(now);
        }
    }

    /// Handles ring events within a time budget: a lagging member must still report its lag and answer its handles.
    fn hear_some(&mut self, begun: Duration, news: Vec<News>) {
        self.news.extend(news.into_iter().map(|news| (begun, news)));
        while let Some((_, news)) = self.news.pop_front() {
            let now = self.core.clock.now();
            self.hear(now, news);
            if now > begun + HEARING {
                break;
            }
        }
        self.ring.behind(self.news.front().map(|(since, _)| *since));
    }

    fn hear(&mut self, now: Duration, news: News) {
        self.ring.busy(Some(now));
        match news {
            News::Heard(output) => {
                self.core.services.handle_output(now, &output);
                self.ring.took(&output);
            }
            News::Visit(visit) => {
                self.core.note_visit(visit);
                self.core.services.handle_visit(now, visit);
            }
            News::Lapse(lapse) => self.core.services.handle_lapse(now, lapse),
            News::Lists(lists) => self.core.compare(*lists),
            News::Secret(changed) => self.core.secret_changed(changed),
        }
    }

    fn carry_out(&mut self) {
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
