//! Released items that this crate no longer uses.

use crate::ring::Ring;

impl Ring {
    /// Asks for a token visit soon, although nothing is to be sent yet. [TM-13.3]
    pub fn request_token(&mut self) {
        self.cancel_hold();
    }
}
