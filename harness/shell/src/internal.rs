//! What `harness` and `harness-crm` need beyond the public API: the option tables of the commands, and the parts that
//! `crm` shares with them. This may change in any release.

pub use crate::attributes::crm_attribute::TOOL as CRM_ATTRIBUTE;
pub use crate::attributes::wrappers::{FAILCOUNT, MASTER, STANDBY};
pub use crate::cib_tools::cibadmin::TOOL as CIBADMIN;
pub use crate::cib_tools::crm_diff::TOOL as CRM_DIFF;
pub use crate::cib_tools::crm_rule::TOOL as CRM_RULE;
pub use crate::cib_tools::crm_verify::TOOL as CRM_VERIFY;
pub use crate::cib_tools::iso8601::TOOL as ISO8601;
pub use crate::cluster::attributes::TOOL as ATTRD_UPDATER;
pub use crate::cluster::fencing::TOOL as STONITH_ADMIN;
pub use crate::cluster::membership::TOOL as CRM_NODE;
pub use crate::cluster::node::Arguments as NodeArguments;
pub use crate::cluster::placeholder::placeholder;
pub use crate::cluster::release::Arguments as ReleaseArguments;
pub use crate::cluster::remote::Arguments as RemoteArguments;
pub use crate::cluster::remoted::pacemaker_remoted;
pub use crate::cluster::tools::TOOLS;
pub use crate::history::metrics::Arguments as MetricsArguments;
pub use crate::history::report::ReportError;
pub use crate::history::report::{Arguments as ReportArguments, ReportOptions, translated, write as write_report};
pub use crate::resources::cibsecret::TOOL as CIBSECRET;
pub use crate::resources::crm_error::TOOL as CRM_ERROR;
pub use crate::resources::crm_resource::{TOOL as CRM_RESOURCE, run_on as crm_resource_on};
pub use crate::resources::crm_shadow::TOOL as CRM_SHADOW;
pub use crate::resources::crm_ticket::TOOL as CRM_TICKET;
pub use crate::resources::crmadmin::TOOL as CRMADMIN;
pub use crate::ring::cfgtool::OPTIONS as CFGTOOL;
pub use crate::ring::cmapctl::OPTIONS as CMAPCTL;
pub use crate::ring::conf::text as conf_text;
pub use crate::ring::corosync::OPTIONS as COROSYNC;
pub use crate::ring::cpgtool::OPTIONS as CPGTOOL;
pub use crate::ring::distribution::{Distributed, DistributionError, Members};
pub use crate::ring::keygen::OPTIONS as KEYGEN;
pub use crate::ring::member::Arguments as RingArguments;
pub use crate::ring::notifyd::OPTIONS as NOTIFYD;
pub use crate::ring::qnetd::OPTIONS as QNETD;
pub use crate::ring::quorumtool::OPTIONS as QUORUMTOOL;
pub use crate::scheduler::why::Arguments as Why;
pub use crate::scheduler::why::sentences;
pub use crate::setup::certificates::Arguments as CertificatesArguments;
pub use crate::setup::error::SetupError;
pub use crate::setup::fence_test::test_fencing;
pub use crate::setup::reminders::reminders;
pub use crate::setup::service::Service;
pub use crate::setup::watchdog::watchdog_warning;
pub use crate::state::backup::Arguments as BackupArguments;
pub use crate::state::restore::Arguments as RestoreArguments;
pub use crate::state::upgrade::Arguments as UpgradeArguments;

pub mod checker {
    pub use crate::cib_tools::checker::*;
}
pub mod command_line {
    pub use crate::command_line::*;
}
pub mod daemons {
    pub use crate::daemons::*;
}
pub mod difference {
    pub use crate::difference::*;
}
pub mod fence_agents {
    pub use crate::fence_agents::*;
}
pub mod output {
    pub use crate::output::*;
}
pub mod preview {
    pub use crate::scheduler::preview::*;
}
pub mod shadow {
    pub use crate::shadow::*;
}
pub mod signals {
    pub use crate::signals::*;
}
pub mod simulated {
    pub use crate::simulated::*;
}
pub mod unstored {
    pub use crate::unstored::{ERROR, take};
}

pub mod source {
    pub use crate::source::*;
}
pub mod startup {
    pub use crate::startup::*;
}
pub mod texts {
    pub use crate::texts::*;
}
