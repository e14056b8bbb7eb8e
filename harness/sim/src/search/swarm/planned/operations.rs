//! The operations of a sequence, and its faults.

use super::{Draw, Sequence, Service};
use rand::seq::SliceRandom;
use std::time::Duration;

type Operation = fn(&mut Sequence);

const MAINTENANCE: [&str; 2] =
    ["crm configure property maintenance-mode=true", "crm configure property maintenance-mode=false"];
const OF_RESOURCE: [[&str; 2]; 2] = [
    ["crm resource maintenance TOP on", "crm resource maintenance TOP off"],
    ["crm resource unmanage TOP", "crm resource manage TOP"],
];

/// The operations of one sequence. It has only some of the rarer ones, so that those meet each other more often.
pub(super) fn subset(draw: &mut Draw) -> Vec<Operation> {
    let common: [Operation; 4] = [Sequence::maintenance, Sequence::maintenance, Sequence::stop, Sequence::stop];
    let rarer: [Operation; 13] = [
        Sequence::restart,
        Sequence::restart_all,
        Sequence::standby,
        Sequence::disable,
        Sequence::move_away,
        Sequence::probe,
        Sequence::save_or_load,
        Sequence::rename,
        Sequence::regroup,
        Sequence::delete_entry,
        Sequence::replace_member,
        Sequence::move_by_hand,
        |it| it.give("mark"),
    ];
    rarer.into_iter().filter(|_| draw.chance(35)).chain(common).collect()
}

impl Sequence {
    fn host(&mut self) -> String {
        self.draw.one_of(&self.cluster.hosts())
    }

    fn maintenance(&mut self) {
        let host = self.host();
        let of_node = [&*format!("crm node maintenance {host}"), &*format!("crm node ready {host}")];
        let of_resource = self.draw.one_of(&OF_RESOURCE);
        let [begin, end] = self.draw.one_of(&[MAINTENANCE, of_node, of_resource]);
        self.change(begin, end);
    }

    /// The usual way to change a running resource without downtime.
    pub(super) fn in_maintenance(&mut self, refreshes: bool, work: impl FnOnce(&mut Self)) {
        self.give(MAINTENANCE[0]);
        self.wait(3);
        work(self);
        self.wait(3);
        if refreshes {
            self.give("crm resource refresh");
            self.wait(3);
        }
        self.give(MAINTENANCE[1]);
    }

    fn perhaps_in_maintenance(&mut self, work: impl FnOnce(&mut Self)) {
        let refreshes = self.draw.chance(70);
        if self.draw.chance(60) { self.in_maintenance(refreshes, work) } else { work(self) }
    }

    /// Stops or boots a member, unless that was the last thing done to it. A second stop would abort the shutdown.
    fn switch(&mut self, verb: &str, member: &str) {
        let [event, stop, boot, reset] = [verb, "stop", "boot", "reset"].map(|verb| format!("{verb} {member}"));
        let mut earlier = self.cluster.events.iter().map(|(_, event)| event);
        if earlier.rfind(|it| [&stop, &boot, &reset].contains(it)) != Some(&event) {
            self.interrupt(&event, boot);
        }
    }

    fn stop(&mut self) {
        // Mostly one at a time, because little happens without quorum.
        if !self.repairs.is_empty() && self.draw.chance(60) {
            let repair = self.repairs.remove(0);
            self.give(&repair);
            self.pause();
        }
        let member = self.member();
        self.switch("stop", &member);
    }

    /// Restarts the software of a member, or its machine.
    fn restart(&mut self) {
        let (member, verb) = (self.member(), self.draw.one_of(&["boot", "boot", "reset"]));
        self.switch("stop", &member);
        self.wait(20);
        self.give(&format!("{verb} {member}"));
    }

    fn restart_all(&mut self) {
        let mut members = self.cluster.members.clone();
        for verb in ["stop", "boot"] {
            members.shuffle(&mut self.draw.0);
            let gap = Duration::from_millis(self.draw.one_of(&[0, 100, 2000, 15_000]));
            for member in &members {
                self.switch(verb, member);
                self.now += gap;
            }
            self.wait(20);
        }
    }

    fn standby(&mut self) {
        let host = self.host();
        self.change(&format!("standby {host}"), &format!("online {host}"));
    }

    fn disable(&mut self) {
        self.change("crm resource stop TOP", "crm resource start TOP");
    }

    fn move_away(&mut self) {
        let (host, verb) = (self.host(), self.draw.one_of(&["move", "move", "ban"]));
        self.change(&format!("crm resource {verb} TOP {host}"), "crm resource clear TOP");
        if self.service == Service::VirtualMachine && self.draw.chance(40) {
            self.wait(1);
            self.maintenance();
        }
    }

    fn probe(&mut self) {
        let command = self.draw.one_of(&["crm resource refresh", "crm resource refresh APP", "crm resource cleanup"]);
        self.give(command);
    }

    fn save_or_load(&mut self) {
        if let Some(saved) = self.saved.take() {
            self.give("push cib");
            self.configured = saved;
        } else {
            self.give("save cib");
            self.saved = Some(self.configured.clone());
            self.maintenance();
        }
    }

    fn rename(&mut self) {
        self.perhaps_in_maintenance(|it| {
            let old = it.id();
            it.configured.name = (it.configured.name + 1) % 3;
            it.give(&format!("crm configure rename {old} APP"));
        });
    }

    /// Puts the main service in a group or clone, or takes it out again.
    fn regroup(&mut self) {
        if self.service.is_promotable() {
            return self.rename();
        }
        let (parent, command) = match self.configured.parent {
            Some(parent) => (None, format!("rm --force {parent}")),
            None if self.draw.chance(50) => {
                let mut members = [&self.cluster.primitives[..], &[self.id()]].concat();
                members.shuffle(&mut self.draw.0);
                (Some("stack"), format!("group stack {}", members.join(" ")))
            }
            None if self.service == Service::Unit => (Some("copies"), "clone copies APP".to_owned()),
            None => (Some("copies"), "clone copies APP meta clone-max=1".to_owned()),
        };
        self.perhaps_in_maintenance(|it| it.give(&format!("crm configure {command}")));
        self.configured.parent = parent;
    }

    /// Deletes a stopped member from the CIB, but not from `corosync.conf`.
    fn delete_entry(&mut self) {
        match self.repairs.iter().find_map(|it| it.strip_prefix("boot n")) {
            Some(number) => {
                self.hides_services = true;
                self.give(&format!("crm node delete n{number}"));
            }
            None => self.stop(),
        }
    }

    /// Takes a machine out of a complete cluster for good, and adds a new one.
    fn replace_member(&mut self) {
        self.undo_all();
        let member = self.member();
        for (verb, seconds) in [("stop", 30), ("crash", 1), ("remove", 2), ("crm node delete", 10), ("add", 25)] {
            // One of two members is replaced without shrinking the cluster, whose quorum options need both.
            if verb != "remove" || self.cluster.members.len() > 2 {
                self.give(&format!("{verb} {member}"));
                self.wait(seconds);
            }
        }
    }

    /// No node leaves before the maintenance ends, because it could not know what was started on it.
    fn move_by_hand(&mut self) {
        self.undo_all();
        let [begin, end] = self.draw.one_of(&[MAINTENANCE, MAINTENANCE, OF_RESOURCE[0]]);
        let relocate = format!("relocate APP to {}", self.draw.one_of(&self.cluster.members[1..]));
        let refresh = self.draw.chance(30).then_some("crm resource refresh");
        for event in [begin, &relocate].into_iter().chain(refresh).chain([end]) {
            self.give(event);
            self.wait(8);
        }
    }

    pub(super) fn fault(&mut self) {
        let mut kinds = vec![
            ("crash $", "boot $"),
            ("reset $", "boot $"),
            ("die $", "boot $"),
            ("sigkill $ node", "boot $"),
            ("pause $ for 20s", "boot $"),
            ("cut $", "heal"),
            ("kill APP on $", "crm resource cleanup"),
            ("uninstall APP on $", "agents well"),
        ];
        kinds.extend(self.cluster.has_arbiter.then_some(("arbiter down", "arbiter up")));
        kinds.extend((self.cluster.members.len() > 2).then_some(("cut n1 <-> n3", "heal")));
        kinds.extend((!self.cluster.remotes.is_empty()).then_some(("crash far", "boot far")));
        let (member, (fault, repair)) = (self.member(), self.draw.one_of(&kinds));
        self.interrupt(&fault.replace('$', &member), repair.replace('$', &member));
        self.hides_services |= fault.starts_with("uninstall");
        self.faults -= 1;
    }
}
