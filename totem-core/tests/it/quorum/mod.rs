//! Vote quorum on whole clusters: golden tables that a human can check, and many seeds of splits and merges.

mod agreement;
mod arbitrated;
mod cluster;
mod fixed;
mod growth;
mod model;
mod splits;
mod tables;
mod wire;
