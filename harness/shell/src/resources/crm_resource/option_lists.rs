//! Lists the options that every resource has, and every fence device [TR-5.5, TR-A].

use super::Call;
use crate::attributes::option_list::{Row, elements};
use crate::failure::Failure;
use crate::texts::possible_values;

fn row(name: &str, kind: &'static str, default: &str, about: &str) -> Row {
    let default = (!default.is_empty()).then(|| default.to_owned());
    // The type is either a name, or the possible values with blanks between them.
    let (kind, choices) = if kind.contains(' ') { ("select", kind.split(' ').collect()) } else { (kind, Vec::new()) };
    Row { name: name.to_owned(), kind, choices, default, about: about.to_owned(), ..Row::default() }
}

fn primitive() -> Vec<Row> {
    [
        ("priority", "score", "0", "When not all resources can run, those with a higher priority do"),
        ("critical", "boolean", "true", "Whether the resources that it is colocated with may move to keep it running"),
        (
            "target-role",
            "Stopped Started Unpromoted Promoted",
            "Started",
            "The role that the cluster tries to keep it in",
        ),
        ("is-managed", "boolean", "true", "Whether the cluster may start and stop it"),
        ("maintenance", "boolean", "false", "The cluster neither starts, stops nor monitors it"),
        ("resource-stickiness", "score", "", "How much it prefers to stay where it is"),
        ("requires", "nothing quorum fencing unfencing", "", "What must hold before it may start"),
        ("migration-threshold", "score", "INFINITY", "The number of failures on a node after which it moves away"),
        ("failure-timeout", "duration", "0", "The time after which a failure expires; 0 is never"),
        (
            "multiple-active",
            "block stop_only stop_start stop_unexpected",
            "stop_start",
            "What to do if it is found running on more than one node",
        ),
        ("allow-migrate", "boolean", "", "Whether it can move without stopping, if its agent can do that"),
        ("allow-unhealthy-nodes", "boolean", "false", "Whether it stays on a node that is not healthy"),
        (
            "container-attribute-target",
            "string",
            "",
            "Where a bundle's resource keeps its node attributes: host, or its own node",
        ),
        ("remote-node", "string", "", "The name of the guest node that this resource provides"),
        ("remote-addr", "string", "", "The address of the guest node; its name if not given"),
        ("remote-port", "port", "3121", "The port on which the guest node listens"),
        ("remote-connect-timeout", "timeout", "60s", "How long to wait for the guest node"),
        ("remote-allow-migrate", "boolean", "true", "Whether the guest node can move without stopping"),
    ]
    .into_iter()
    .map(|(name, kind, default, about)| row(name, kind, default, about))
    .collect()
}

pub(crate) fn fencing() -> Vec<Row> {
    let mut rows = vec![
        Row {
            advanced: true,
            ..row("pcmk_host_argument", "string", "", "The agent's parameter that names the node to fence")
        },
        row("pcmk_host_map", "string", "", "What the device calls the nodes: node1:port1;node2:port2"),
        row("pcmk_host_list", "string", "", "The nodes that the device can fence"),
        row(
            "pcmk_host_check",
            "dynamic-list static-list status none",
            "",
            "How to find out which nodes the device can fence",
        ),
        row("pcmk_delay_max", "duration", "0s", "The maximum random delay before fencing"),
        row("pcmk_delay_base", "string", "0s", "The delay before fencing; per node: node1:0s;node2:10s"),
        row("pcmk_action_limit", "integer", "1", "How many actions the device can do at once; -1 is any number"),
    ];
    for action in ["reboot", "off", "on", "list", "monitor", "status"] {
        let options = [
            ("action", "string", action, format!("What to call instead of '{action}'")),
            ("timeout", "timeout", "60s", format!("How long '{action}' may take, instead of the default timeout")),
            ("retries", "integer", "2", format!("How often '{action}' is tried within its timeout")),
        ];
        let options = options.map(|(option, kind, default, about)| Row {
            advanced: true,
            ..row(&format!("pcmk_{action}_{option}"), kind, default, &about)
        });
        rows.extend(options);
    }
    rows
}

pub(super) fn show(call: &mut Call<'_>, kind: &str) -> Result<(), Failure> {
    let (name, short, long, rows) = if kind == "fencing" {
        let long =
            "Parameters that every fence device takes, whatever its agent. The cluster reads them, not the agent.";
        ("fence-attributes", "Parameters of all fence devices", long, fencing())
    } else {
        let long = "Meta-attributes tell the cluster how to treat a resource. Set them with crm_resource --meta \
            --set-parameter.";
        ("primitive-meta", "Meta-attributes of primitives", long, primitive())
    };
    if call.output.is_xml() {
        elements(&mut call.output, name, (short, long), &rows);
        return Ok(());
    }
    let mut report = call.output.fresh_report();
    report.info(format_args!("{short}\n\n{long}"));
    report.nest(|report| {
        for (title, advanced) in [(None, false), (Some("ADVANCED OPTIONS"), true)] {
            let rows: Vec<&Row> = rows.iter().filter(|row| row.advanced == advanced).collect();
            if rows.is_empty() || (advanced && !call.args.has("all")) {
                continue;
            }
            if let Some(title) = title {
                report.blank();
                report.open(title);
            }
            for row in rows {
                report.blank();
                report.item(format_args!("{}: {}", row.name, row.about));
                let values = possible_values(row.kind, &row.choices, row.default.as_deref());
                report.nest(|report| report.item(format_args!("Possible values: {values}")));
            }
            if title.is_some() {
                report.close();
            }
        }
    });
    call.output.report(None, &report);
    Ok(())
}
