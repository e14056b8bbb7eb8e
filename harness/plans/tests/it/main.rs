//! Runs the planner, its checker and the oracle on written cases, on generated clusters, and on the corpora.

mod cases;
mod cluster;
mod comparisons;
mod configurations;
mod control;
mod corpus;
mod excuses;
mod generated;
mod oracle;
mod run;
mod services;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
