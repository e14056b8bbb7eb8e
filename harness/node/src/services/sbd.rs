//! Decides whether the daemon `sbd` may end with its node [CT-9.17].

use super::Services;

impl Services {
    /// Whether sbd may stop after a node that ends with this exit code. Unknown settings count as a disk.
    ///
    /// A message on the disk counts as a reset whether or not anybody reads it. So sbd has to read its slot for as long
    /// as anything may be active on this machine.
    pub fn may_release_sbd(&self, code: u8, has_disk: bool) -> bool {
        self.may_disarm_watchdog(code) && (!has_disk || self.machines.is_idle())
    }
}
