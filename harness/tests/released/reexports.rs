//! Re-exports from other crates in commit 37e3996 that `paths.rs` does not name as such. `cargo semver-checks` does
//! not see them.

use harness::fleet::{Difference, Limits, Primary};
use harness::shell::{arguments, playground::Arguments};
use harness::sim::{Kind, Line};
use harness::{Fleet, Simulation};
use policy_core::scheduler::model::{Document, Element};
