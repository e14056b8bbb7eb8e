//! Commands for a node's state on disk: backup, restore and upgrade.

pub(crate) mod backup;
pub(crate) mod restore;
pub(crate) mod upgrade;

pub use backup::backup;
pub use restore::restore;
pub use upgrade::upgrade;
