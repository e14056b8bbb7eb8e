//! Real-time scheduling, and locking the program in memory, as the section `system` of `corosync.conf` says [QG-9.6].
//!
//! A new thread inherits the priority of the one that makes it. Threads that compute, write or start programs drop it
//! by [`ordinary`].

use rustix::mm::{MlockAllFlags, mlockall};
use rustix::process::{getpriority_process, setpriority_process};
use std::{io, thread};
use thread_priority::{
    NormalThreadSchedulePolicy, RealtimeThreadSchedulePolicy, ThreadPriority, ThreadSchedulePolicy,
    set_thread_priority_and_policy, thread_native_id, thread_schedule_policy,
};
use totem_core::config::{Config, ProcessSettings};

const ROUND_ROBIN: ThreadSchedulePolicy = ThreadSchedulePolicy::Realtime(RealtimeThreadSchedulePolicy::RoundRobin);
const ORDINARY: ThreadSchedulePolicy = ThreadSchedulePolicy::Normal(NormalThreadSchedulePolicy::Other);
/// The nice value of the highest ordinary priority.
const HIGHEST: i32 = -20;

/// Sets the priority of the ring's thread, since a node that is late with the token is declared dead. As in Corosync,
/// the default is real-time, and where the system refuses that, the highest ordinary priority (corosync.conf(5),
/// `sched_rr`). Returns what it refuses.
pub fn of_ring(config: &Config) -> Option<String> {
    // Without real-time scheduling, the nice value was inherited from the thread that started this one.
    let wanted = ProcessSettings::of(config).round_robin != Some(false);
    let error = wanted.then(|| real_time(ThreadPriority::Max).err()).flatten()?;
    let instead = match setpriority_process(None, HIGHEST) {
        Ok(()) => format!("the ring has the highest ordinary priority (nice {HIGHEST}) instead"),
        Err(_) => "the ring has ordinary priority, and the node may be declared lost when this machine is busy. The \
            service needs CAP_SYS_NICE or LimitRTPRIO=99"
            .to_owned(),
    };
    Some(format!("system.sched_rr: the system refuses real-time scheduling: {error}; {instead}"))
}

/// Sets the priority of the thread that serves everything else, only if the configuration says so explicitly. Returns
/// what the system refuses to this thread or to the ring's, in one line.
pub fn of_process(config: &Config) -> Option<String> {
    let settings = ProcessSettings::of(config);
    match (settings.round_robin, settings.nice) {
        (Some(false), nice) => {
            let nice = nice?;
            let error = setpriority_process(None, nice).err()?;
            return Some(format!("system.priority: the system refuses {nice}: {error}"));
        }
        (Some(true), _) => {
            // The lowest real-time priority, so that it does not delay the ring's thread or other real-time threads.
            if real_time(ThreadPriority::Min).is_err() {
                let _ = setpriority_process(None, HIGHEST);
            }
        }
        (None, _) => {}
    }
    // The ring's thread starts later and cannot write to the log. So another one tries the same first.
    let refused = thread::scope(|scope| {
        thread::Builder::new().spawn_scoped(scope, || of_ring(config)).ok()?.join().unwrap_or_default()
    });
    let locked =
        settings.round_robin.map(|_| mlockall(MlockAllFlags::CURRENT | MlockAllFlags::FUTURE | MlockAllFlags::ONFAULT));
    match (refused, locked) {
        (None, Some(Err(error))) => {
            Some(format!("system.sched_rr: the system does not keep this program in memory: {error}"))
        }
        (Some(refused), Some(Err(_))) => Some(format!("{refused}; nor does it keep this program in memory")),
        (refused, _) => refused,
    }
}

fn real_time(priority: ThreadPriority) -> io::Result<()> {
    set_thread_priority_and_policy(thread_native_id(), priority, ROUND_ROBIN).map_err(|error| match error {
        thread_priority::Error::OS(number) => io::Error::from_raw_os_error(number),
        other => io::Error::other(format!("{other:?}")),
    })
}

/// Sets ordinary priority, for a thread that is not time-critical.
pub fn ordinary() {
    // If the process may not change the priority, it was not raised either.
    if thread_schedule_policy().is_ok_and(|policy| policy != ORDINARY) {
        let _ = set_thread_priority_and_policy(thread_native_id(), ThreadPriority::Max, ORDINARY);
    }
    if getpriority_process(None).is_ok_and(|nice| nice != 0) {
        let _ = setpriority_process(None, 0);
    }
}

/// Sets a priority below the ordinary one, for a thread that computes much and for which nobody waits.
#[cfg(feature = "node")]
pub(crate) fn low() {
    ordinary();
    // On Linux the nice value is the calling thread's alone (setpriority(2), BUGS), and anybody may raise it.
    let _ = setpriority_process(None, 10);
}

/// Sets the priority of a thread that the ring's has started, and that other programs can keep busy: where the ring is
/// real-time, the highest ordinary one.
pub(crate) fn below_ring() {
    if thread_schedule_policy().is_ok_and(|policy| policy != ORDINARY) {
        ordinary();
        // If the system refuses, the ring is still ahead of it.
        let _ = setpriority_process(None, HIGHEST);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::thread;
    use totem_core::config::{Host, Mode};

    fn config(system: &str) -> Config {
        let text = format!(
            "totem {{\nversion: 2\ntransport: udpu\n\
             }}\nnodelist {{\nnode {{\nnodeid: 1\n\
             name: a\nring0_addr: 127.0.0.1\n\
             }}\n}}\nsystem {{\n{system}\n}}\n"
        );
        Config::read(&text, Mode::Legacy, &Host::new("a", [])).unwrap()
    }

    #[test]
    #[ignore = "needs root"]
    fn worker_threads_drop_the_raised_priority() {
        let asked = config("sched_rr: no\npriority: -5");
        let seen = thread::spawn(move || {
            assert_eq!(of_process(&asked), None);
            let own = getpriority_process(None);
            let later = thread::spawn(|| {
                ordinary();
                getpriority_process(None)
            });
            (own, later.join().unwrap())
        });
        assert_eq!(seen.join().unwrap(), (Ok(-5), Ok(0)));
    }
}
