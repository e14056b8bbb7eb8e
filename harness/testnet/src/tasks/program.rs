//! The task of a program. Unlike the tasks that it spawns, it has a waker of the simulator.

use super::Task;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker, ready};
use std::time::Duration;
use tokio::task;
use tokio::time::{Sleep, sleep};

/// What the programs of one process report.
#[derive(Default)]
pub(super) struct Signals {
    /// One of them can continue.
    pub(super) woken: AtomicBool,
    wake_ups: Mutex<WakeUps>,
}

/// The times in one run that another task has woken a program.
#[derive(Default)]
pub(super) struct WakeUps {
    pub(super) count: u32,
    /// The one that is late, and by how much.
    pub(super) late: Option<(u32, Duration)>,
}

impl Signals {
    pub(super) fn wake_ups(&self) -> MutexGuard<'_, WakeUps> {
        self.wake_ups.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

struct ProgramWaker {
    signals: Arc<Signals>,
    id: task::Id,
    is_woken_by_task: AtomicBool,
    task: Waker,
}

impl Wake for ProgramWaker {
    fn wake(self: Arc<Self>) {
        self.signals.woken.store(true, Ordering::Relaxed);
        self.is_woken_by_task.fetch_or(task::try_id().is_some_and(|id| id != self.id), Ordering::Relaxed);
        self.task.wake_by_ref();
    }
}

pub(super) async fn run(mut program: Task, signals: Arc<Signals>) {
    let task = std::future::poll_fn(|context| Poll::Ready(context.waker().clone())).await;
    let state = Arc::new(ProgramWaker { signals, id: task::id(), is_woken_by_task: AtomicBool::new(false), task });
    let (waker, mut delay) = (Waker::from(state.clone()), None::<Pin<Box<Sleep>>>);
    std::future::poll_fn(|_| {
        let context = &mut Context::from_waker(&waker);
        if state.is_woken_by_task.swap(false, Ordering::Relaxed) && delay.is_none() {
            let mut wake_ups = state.signals.wake_ups();
            let late = wake_ups.late.filter(|(number, _)| *number == wake_ups.count);
            delay = late.map(|(_, length)| Box::pin(sleep(length)));
            wake_ups.count += 1;
        }
        if let Some(timer) = &mut delay {
            ready!(timer.as_mut().poll(context));
            delay = None;
        }
        program.as_mut().poll(context)
    })
    .await;
}
