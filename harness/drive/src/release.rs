//! The oldest release that this one works with.

use thiserror::Error;

/// Its major and minor version.
const OLDEST: (u32, u32) = (0, 6);

/// The refusal of a node, a remote host or another machine whose release is too old to work with this one.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error(
    "{peer} runs {}: upgrade it to {}.{}.0 first",
    release.as_ref().map_or("an old release of Metronome".to_owned(), |release| format!("Metronome {release}")),
    OLDEST.0,
    OLDEST.1
)]
pub struct Outdated {
    peer: String,
    release: Option<String>,
}

impl Outdated {
    /// Refuses a peer that does not name its release, but lacks something that all supported ones have.
    pub fn new(peer: impl ToString) -> Outdated {
        Outdated { peer: peer.to_string(), release: None }
    }

    /// Checks the release that a peer has named.
    ///
    /// # Errors
    /// It is too old, or is no version number.
    pub fn check(peer: impl ToString, release: &str) -> Result<(), Outdated> {
        let mut numbers = release.split('.').map_while(|number| number.parse().ok());
        if numbers.next().zip(numbers.next()).is_some_and(|version| version >= OLDEST) {
            return Ok(());
        }
        Err(Outdated { peer: peer.to_string(), release: Some(release.escape_debug().to_string()) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn releases_before_0_6_0_are_refused_by_name() {
        for release in ["0.6.0", "0.6.1", "0.10.0", "1.0.0-rc.1", env!("CARGO_PKG_VERSION")] {
            assert_eq!(Outdated::check("n1", release), Ok(()));
        }
        for release in ["0.2.0", "0.5.9", "7", "x.9.9"] {
            let refusal = Outdated::check("n1", release).unwrap_err().to_string();
            assert_eq!(refusal, format!("n1 runs Metronome {release}: upgrade it to 0.6.0 first"));
        }
    }
}
