//! Tests of the public interface. They are one program, because each further one would link the whole crate again.

mod brief;
mod cluster_options;
mod controller;
mod described;
mod hostile;
mod late_results;
mod operator;
mod orderings;
mod pacemaker_differences;
mod placement;
mod plan_laws;
mod recovery;
mod schedules;
mod why;
