//! The CIB of a machine that changes between Pacemaker and Metronome. As on a real one, [`Candidates`] decides.

use crate::Disk;
use crate::world::host::Host;
use cib_core::replica::Label;
use cib_core::replica::store::{FILE, PEERS, SIGNATURE};
use harness_node::starting_cib::{Candidates, Choice, Member};

impl Host {
    /// `None` if Pacemaker's directory has no CIB.
    fn candidates(&self, state: &Disk, pacemakers: &Disk) -> Option<Candidates> {
        let found = pacemakers.read(FILE)?;
        // Unlike a real Pacemaker, an emulated one writes a label.
        let unlabelled = Label::of_file(found).and_then(|label| found.strip_suffix(label.to_string().as_bytes()));
        Some(Candidates {
            own: state.read(FILE).map(<[u8]>::to_vec),
            found: unlabelled.unwrap_or(found).to_vec(),
            is_signed: pacemakers.read(SIGNATURE).is_some(),
            has_written: self.last_copy.as_deref().map(|copy| copy == found),
        })
    }

    /// Metronome starts after Pacemaker.
    pub(super) fn take_over(&mut self) {
        let Some(candidates) = self.candidates(&self.disk, &self.other_files) else { return };
        let Ok(files) = candidates.files() else { return };
        let member = Member { cluster: Some(&self.config.cluster_name), node: self.config.id, allows_untried: true };
        match candidates.choose(Some(member)) {
            Choice::Own | Choice::Untried(_) => return,
            Choice::Pacemaker(_) => self.disk.install(PEERS, b"pacemaker\n"),
            Choice::Restored => {}
        }
        files.iter().for_each(|file| self.disk.install(&file.name, &file.content));
        self.last_copy = self.other_files.read(FILE).map(<[u8]>::to_vec);
    }

    /// Pacemaker starts after Metronome, and finds the copy that a node keeps in Pacemaker's directory.
    pub(super) fn hand_back(&mut self) {
        let state = &self.other_files;
        let (Some(own), Some(signature)) = (state.read(FILE), state.read(SIGNATURE)) else { return };
        if !self.candidates(state, &self.disk).is_some_and(|it| it.must_keep_found(state.read(PEERS).is_some())) {
            self.disk.install(FILE, own);
            self.disk.install(SIGNATURE, signature);
            self.last_copy = Some(own.to_vec());
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::RunOptions;
    use crate::scenario::Script;

    /// A single node has no peer that could make up for a wrong choice.
    #[test]
    fn each_software_starts_with_what_the_other_has_configured() {
        let text = "nodes a
            pacemaker a
            configure {
              primitive taken-over ocf:pacemaker:Dummy
              property stonith-enabled=false
            }
            at 30s upgrade a
            by 70s taken-over started
            at 71s configure {
              primitive handed-back ocf:pacemaker:Dummy
            }
            at 80s pacemaker a
            by 120s handed-back started
            at 121s configure {
              primitive restored ocf:pacemaker:Dummy
            }
            at 130s upgrade a
            by 170s restored started";
        let outcome = Script::read(text).unwrap().run(1, &RunOptions::default()).unwrap();
        assert_eq!(outcome.broken, None);
        assert!(outcome.simulation.hosts[0].disk.read(super::PEERS).is_some(), "it keeps Pacemaker's protocol");
    }
}
