//! Runs the planner and its checker on written cases, on generated clusters, and on the corpus.

mod cases;
mod cluster;
mod corpus;
mod generated;
mod run;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
