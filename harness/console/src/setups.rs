//! The usual set-ups: questions, and the shell's lines that the answers make. To add one, add a [`SetUp`] to [`ALL`].

use super::tasks::{Check, Field, Form};
use super::texts::{self, t};
use cib_core::quoting;

/// A set-up. Its title and what it is good for have the keys `setup.NAME` and `setup.NAME.about`.
#[derive(Debug)]
pub(super) struct SetUp {
    /// In addresses.
    pub(super) name: &'static str,
    questions: &'static [Question],
    /// Lines with `{name}` where the answer to that question stands. One with an optional answer that was not given is
    /// left out.
    template: &'static str,
}

/// A question. Its label has the key `ask.NAME`, its help `ask.NAME.SETUP` or else `ask.NAME.help`.
#[derive(Debug)]
struct Question {
    name: &'static str,
    default: &'static str,
    check: Check,
    /// A form asks for it until it is answered.
    required: bool,
}

const fn ask(name: &'static str, default: &'static str, check: Check) -> Question {
    Question { name, default, check, required: true }
}

const ADDRESS: Question = ask("ip", "", Check::Address);
const BITS: Question = ask("bits", "24", Check::Prefix);

/// All of them, in the order of the page.
pub(super) const ALL: &[SetUp] = &[
    SetUp {
        name: "web",
        questions: &[ask("id", "web", Check::NewId), ADDRESS, BITS, ask("unit", "nginx", Check::Any)],
        template: "configure primitive {id}-ip ocf:heartbeat:IPaddr2 params ip={ip} cidr_netmask={bits} \
            op monitor interval=10s timeout=20s
configure primitive {id}-server systemd:{unit} op start interval=0s timeout=100s op stop interval=0s timeout=100s \
            op monitor interval=20s timeout=100s
configure group {id} {id}-ip {id}-server",
    },
    SetUp {
        name: "database",
        questions: &[
            ask("id", "db", Check::NewId),
            ask("drbd", "r0", Check::Any),
            ask("device", "/dev/drbd0", Check::Path),
            ask("directory", "/var/lib/postgresql", Check::Path),
            ask("kind", "ext4", Check::Any),
            ADDRESS,
            BITS,
            ask("unit", "postgresql", Check::Any),
        ],
        template: "configure primitive {id}-drbd ocf:linbit:drbd params drbd_resource={drbd} \
            op start interval=0s timeout=240s op promote interval=0s timeout=90s op demote interval=0s timeout=90s \
            op stop interval=0s timeout=100s op monitor interval=15s role=Promoted timeout=20s \
            op monitor interval=30s role=Unpromoted timeout=20s
configure clone {id}-copies {id}-drbd meta promotable=true promoted-max=1 promoted-node-max=1 \
            clone-max=2 clone-node-max=1 notify=true
configure primitive {id}-files ocf:heartbeat:Filesystem params device={device} directory={directory} fstype={kind} \
            op start interval=0s timeout=60s op stop interval=0s timeout=60s op monitor interval=20s timeout=40s
configure primitive {id}-ip ocf:heartbeat:IPaddr2 params ip={ip} cidr_netmask={bits} op monitor interval=10s timeout=20s
configure primitive {id}-server systemd:{unit} op start interval=0s timeout=100s op stop interval=0s timeout=100s \
            op monitor interval=20s timeout=100s
configure group {id} {id}-files {id}-ip {id}-server
configure colocation {id}-with-copy inf: {id} {id}-copies:Promoted
configure order {id}-after-copy Mandatory: {id}-copies:promote {id}:start",
    },
    SetUp {
        name: "nfs",
        questions: &[
            ask("id", "nfs", Check::NewId),
            ask("device", "", Check::Path),
            ask("directory", "/srv/nfs", Check::Path),
            ask("kind", "ext4", Check::Any),
            ask("clients", "", Check::Host),
            ask("options", "rw,sync", Check::Any),
            ADDRESS,
            BITS,
            Question { required: false, ..ask("node", "", Check::Node) },
        ],
        template: "configure primitive {id}-files ocf:heartbeat:Filesystem params device={device} \
            directory={directory} fstype={kind} op start interval=0s timeout=60s op stop interval=0s timeout=60s \
            op monitor interval=20s timeout=40s
configure primitive {id}-server ocf:heartbeat:nfsserver params nfs_shared_infodir={directory}/.nfs \
            op start interval=0s timeout=60s op stop interval=0s timeout=60s op monitor interval=20s timeout=40s
configure primitive {id}-export ocf:heartbeat:exportfs params clientspec={clients} options={options} \
            directory={directory} fsid=1 op start interval=0s timeout=60s op stop interval=0s timeout=60s \
            op monitor interval=20s timeout=40s
configure primitive {id}-ip ocf:heartbeat:IPaddr2 params ip={ip} cidr_netmask={bits} op monitor interval=10s timeout=20s
configure group {id} {id}-files {id}-server {id}-export {id}-ip
configure location {id}-likes {id} 100: {node}",
    },
];

/// The one with this name.
pub(super) fn find(name: &str) -> Option<&'static SetUp> {
    ALL.iter().find(|setup| setup.name == name)
}

impl SetUp {
    /// Its questions as a form.
    pub(super) fn form<'s>(&'static self) -> Form<'s> {
        let field = |&Question { name, default, check, required }: &Question| {
            let own = format!("ask.{name}.{}", self.name);
            let help = t!(&if texts::find(&own).is_some() { own } else { format!("ask.{name}.help") });
            Field { help, value: default.to_owned(), required, ..Field::new(name, t!(&format!("ask.{name}")), check) }
        };
        Form {
            title: t!(&format!("setup.{}", self.name)),
            about: t!(&format!("setup.{}.about", self.name)),
            fields: self.questions.iter().map(field).collect(),
            back: "/set-up".to_owned(),
            lines: Box::new(|answer| Ok(self.lines(answer))),
        }
    }

    /// The shell's lines. An answer stands in them as it was given, whatever characters it has.
    fn lines(&self, answer: &dyn Fn(&str) -> String) -> String {
        let mut text = String::new();
        'lines: for line in self.template.lines() {
            let mut words = Vec::new();
            for word in line.split(' ') {
                let mut filled = word.to_owned();
                for question in self.questions {
                    let place = format!("{{{}}}", question.name);
                    if !word.contains(&place) {
                        continue;
                    }
                    let given = answer(question.name);
                    if given.is_empty() && !question.required {
                        continue 'lines;
                    }
                    filled = filled.replace(&place, &given);
                }
                words.push(quoting::crm(&filled).into_owned());
            }
            text += &words.join(" ");
            text.push('\n');
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::change::{Plan, draft};
    use cib_core::xml::Document;

    fn answered(setup: &SetUp) -> String {
        let answer = |name: &str| match setup.questions.iter().find(|question| question.name == name) {
            Some(question) if question.default.is_empty() && question.required => "192.0.2.10",
            Some(question) => question.default,
            None => "",
        };
        setup.lines(&|name| answer(name).to_owned())
    }

    #[test]
    fn every_set_up_is_a_configuration() {
        for setup in ALL {
            let cib = Document::parse(
                "<cib validate-with='pacemaker-3.9' epoch='1' num_updates='0' \
                admin_epoch='0'><configuration><crm_config/><nodes/><resources/><constraints/></configuration>\
            <status/></cib>",
            )
            .unwrap();
            let text = answered(setup);
            assert!(!text.contains('{'), "{text}");
            let made = draft(&Plan::read(&text).unwrap(), &cib, None, &Default::default());
            assert!(made.refused.is_none(), "{}", setup.name);
            assert!(made.after.write().contains("<group "));
        }
    }

    #[test]
    fn answers_stay_one_word() {
        let text = ALL[0].lines(&|name| if name == "unit" { "a b; c" } else { "x" }.to_owned());
        assert!(text.contains(r#""systemd:a b; c""#), "{text}");
    }
}
