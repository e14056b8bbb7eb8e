//! Converts `virtual_server` to a configuration for `ldirectord` [OS-9.1].

use std::fmt::Write as _;
use std::net::{IpAddr, Ipv4Addr};

use super::super::model::{Notes, among};
use super::grammar::Statement;
use super::{NodeConfig, unconverted};

/// The maximum number of addresses in a range.
const RANGE: u32 = 1024;

/// Statements of virtual and real servers that are converted.
const READ: &str = "delay_loop lb_algo lvs_sched lb_kind lvs_method persistence_timeout persistence_granularity \
    protocol real_server sorry_server sorry_server_lvs_method weight connect_timeout ops";

/// Statements that tune the checks, and are only listed.
const TUNING: &str = "ip_family nat_mask alpha omega retry nb_get_retry delay_before_retry warmup connect_port \
    connect_ip connect_to bindto bind_port fwmark log_all_failures virtualhost";

/// The text of the configuration, if the nodes had virtual servers. If files differ, the first one counts, and a note
/// says so.
pub(super) fn write(configs: &[NodeConfig], notes: &mut Notes) -> Option<String> {
    let texts: Vec<(String, &NodeConfig)> =
        configs.iter().filter_map(|config| Some((of(config, &mut Notes::default())?, config))).collect();
    let (text, first) = texts.first()?;
    of(first, notes);
    if let Some((_, other)) = texts.iter().find(|(other, _)| other != text) {
        let text = format!(
            "those of {} differ from those of {}: the result has those of {}",
            other.node, first.node, first.node
        );
        notes.check("virtual_server", text);
    }
    Some(text.clone())
}

fn of(config: &NodeConfig, notes: &mut Notes) -> Option<String> {
    let servers: Vec<&Statement> = config.statements.iter().filter(|one| one.name() == "virtual_server").collect();
    if servers.is_empty() {
        return None;
    }
    let numbers = |name: &str| -> Vec<u64> {
        let mut found = Vec::new();
        servers.iter().for_each(|server| collect(server, name, &mut found));
        found
    };
    let mut out = format!("checktimeout={}\n", numbers("connect_timeout").into_iter().max().unwrap_or(5));
    if let Some(interval) = numbers("delay_loop").into_iter().min() {
        let _ = writeln!(out, "checkinterval={interval}");
    }
    // Removes servers that fail. With quiescent=yes they would keep their connections.
    out.push_str("autoreload=yes\nquiescent=no\n");
    for server in servers {
        let marked = [false, true].map(|is_mark| body(server, is_mark, &mut Notes::default()));
        body(server, false, notes);
        for (name, is_mark) in names(server, config, notes) {
            let family = family(server);
            let _ = write!(out, "\nvirtual{family}={name}\n{}", marked[usize::from(is_mark)]);
        }
    }
    Some(out)
}

/// Collects the numbers of all statements with this name, in the block and its inner blocks.
fn collect(statement: &Statement, name: &str, found: &mut Vec<u64>) {
    for inner in &statement.block {
        if inner.name() == name {
            // Fractions of a second are rounded up.
            found.extend(inner.value().parse::<f64>().ok().map(|seconds| seconds.ceil() as u64));
        }
        collect(inner, name, found);
    }
}

/// The addresses that clients connect to, and whether each is a firewall mark. Each gets a block of its own.
fn names(server: &Statement, config: &NodeConfig, notes: &mut Notes) -> Vec<(String, bool)> {
    let one = |words: &[String], notes: &mut Notes| match words {
        [mark, number, ..] if mark == "fwmark" => vec![(number.clone(), true)],
        [address, rest @ ..] => {
            let all = range(address).into_iter();
            all.map(|ip| (endpoint(&ip, rest.first().map(String::as_str)), false)).collect()
        }
        [] => {
            notes.lost("virtual_server", "one has no address");
            Vec::new()
        }
    };
    match server.words.get(1..).unwrap_or_default() {
        [group, name, ..] if group == "group" => {
            let is_it = |one: &&Statement| one.name() == "virtual_server_group" && one.value() == name;
            match config.statements.iter().find(is_it) {
                Some(group) => group.block.iter().flat_map(|entry| one(&entry.words, notes)).collect(),
                None => {
                    notes.lost("virtual_server", format!("there is no virtual_server_group {name}"));
                    Vec::new()
                }
            }
        }
        words => one(words, notes),
    }
}

/// The addresses of `10.0.0.1-5`, or the one address.
fn range(text: &str) -> Vec<String> {
    let parts = text.split_once('-').and_then(|(first, last)| {
        let (first, last) = (first.parse::<Ipv4Addr>().ok()?, last.rsplit('.').next()?.parse::<u8>().ok()?);
        let [a, b, c, _] = first.octets();
        Some((u32::from(first), u32::from(Ipv4Addr::new(a, b, c, last))))
    });
    match parts {
        Some((first, last)) => (first..=last).take(RANGE as usize).map(|ip| Ipv4Addr::from(ip).to_string()).collect(),
        None => vec![text.split('/').next().unwrap_or(text).to_owned()],
    }
}

fn endpoint(ip: &str, port: Option<&str>) -> String {
    let ip = if ip.parse::<IpAddr>().is_ok_and(|ip| ip.is_ipv6()) { format!("[{ip}]") } else { ip.to_owned() };
    port.map_or_else(|| ip.clone(), |port| format!("{ip}:{port}"))
}

/// What ldirectord wants after its keywords for a virtual server of IPv6.
fn family(server: &Statement) -> &'static str {
    let is_six = server.value().contains(':') || server.setting("real_server").is_some_and(|real| real.contains(':'));
    if is_six { "6" } else { "" }
}

fn forwarding(kind: &str) -> &'static str {
    match kind.to_ascii_uppercase().as_str() {
        "DR" => "gate",
        "TUN" => "ipip",
        _ => "masq",
    }
}

/// The lines of a virtual server below its name.
fn body(server: &Statement, is_mark: bool, notes: &mut Notes) -> String {
    let either =
        |owner: &Statement, names: [&str; 2]| names.iter().find_map(|name| owner.setting(name)).map(str::to_owned);
    let kind = either(server, ["lb_kind", "lvs_method"]).unwrap_or_default();
    let mut out = String::new();
    let mut line = |text: String| {
        let _ = writeln!(out, "\t{text}");
    };
    let reals: Vec<&Statement> = server.block.iter().filter(|one| one.name() == "real_server").collect();
    for real in &reals {
        let own = either(real, ["lvs_method", "lb_kind"]);
        let to = endpoint(real.value(), real.words.get(2).map(String::as_str));
        let weight = real.setting("weight").unwrap_or("1");
        line(format!("real{}={to} {} {weight}", family(server), forwarding(own.as_deref().unwrap_or(&kind))));
    }
    if let Some(sorry) = server.get("sorry_server") {
        let own = server.setting("sorry_server_lvs_method").unwrap_or(&kind);
        line(format!(
            "fallback{}={} {}",
            family(server),
            endpoint(sorry.value(), sorry.words.get(2).map(String::as_str)),
            forwarding(own)
        ));
    }
    if let Some(scheduler) = either(server, ["lb_algo", "lvs_sched"]) {
        line(format!("scheduler={scheduler}"));
    }
    if let Some(time) =
        server.get("persistence_timeout").map(|one| if one.value().is_empty() { "360" } else { one.value() })
        && time != "0"
    {
        line(format!("persistent={time}"));
    }
    if let Some(mask) = server.setting("persistence_granularity") {
        line(format!("netmask={mask}"));
    }
    let protocol = server.setting("protocol").map_or_else(|| "tcp".to_owned(), str::to_lowercase);
    line(format!("protocol={}", if is_mark { "fwm" } else { &protocol }));
    if let Some(host) = server.setting("virtualhost") {
        line(format!("virtualhost=\"{host}\""));
    }
    if server.get("ops").is_some() {
        line("ops=yes".to_owned());
    }
    check(&reals, notes).into_iter().for_each(line);
    lost(server, &reals, notes);
    out
}

/// The check for real servers. `ldirectord` has only one for all servers of a virtual server.
fn check(reals: &[&Statement], notes: &mut Notes) -> Vec<String> {
    let is_check = |one: &&Statement| one.name().ends_with("_CHECK") || one.name().ends_with("_GET");
    let all: Vec<Option<&Statement>> = reals.iter().map(|real| real.block.iter().find(is_check)).collect();
    let Some(check) = all.iter().copied().flatten().next() else {
        notes.remark(
            "real servers that had no check get checktype=connect: checktype=on keeps them in use whatever happens",
        );
        return vec!["checktype=connect".to_owned()];
    };
    for real in reals {
        for (at, other) in real.block.iter().filter(is_check).enumerate() {
            unconverted::check(other, notes);
            if at > 0 {
                notes.lost(other.name(), format!("{}: ldirectord makes only one check", real.rest()));
            } else if other != check {
                notes.remark(format!(
                    "real_server {} gets the {} of the first one instead of its own",
                    real.rest(),
                    check.name()
                ));
            }
        }
    }
    if all.iter().any(|other| other.map(Statement::name) != Some(check.name())) {
        notes.changed("real_server", format!("all real servers of a virtual server are checked by {}", check.name()));
    }
    let lines = match check.name() {
        "TCP_CHECK" => vec!["checktype=connect".to_owned()],
        "HTTP_GET" | "SSL_GET" => {
            let service = if check.name() == "SSL_GET" { "https" } else { "http" };
            let path = check.block.iter().find(|one| one.name() == "url").and_then(|url| url.setting("path"));
            let mut lines = vec!["checktype=negotiate".to_owned(), format!("service={service}")];
            lines.extend(path.map(|path| format!("request=\"{path}\"")));
            lines
        }
        "PING_CHECK" => vec!["checktype=ping".to_owned()],
        "SMTP_CHECK" => vec!["checktype=negotiate".to_owned(), "service=smtp".to_owned()],
        "MISC_CHECK" => {
            let command = check.get("misc_path").map(Statement::rest).unwrap_or_default();
            notes.remark(
                "MISC_CHECK: ldirectord calls one script for all real servers, with the virtual and the real \
                address and port as its arguments",
            );
            vec!["checktype=external".to_owned(), format!("checkcommand={command}")]
        }
        other => {
            notes.lost(other, "only checks whether the port is open");
            vec!["checktype=connect".to_owned()]
        }
    };
    let port = check.setting("connect_port").map(|port| format!("checkport={port}"));
    lines.into_iter().chain(port).collect()
}

/// Adds notes about settings of a virtual server that are lost.
fn lost(server: &Statement, reals: &[&Statement], notes: &mut Notes) {
    let mut seen: Vec<&str> = Vec::new();
    for statement in server.block.iter().chain(reals.iter().flat_map(|real| &real.block)) {
        let name = statement.name();
        let is_check = name.ends_with("_CHECK") || name.ends_with("_GET");
        let is_beyond = statement.option("type").is_some() || statement.value() == "SCTP";
        if among(TUNING, name) {
            if name != "virtualhost" || server.get(name) != Some(statement) {
                notes.skip(&server.words.join(" "), name);
            }
        } else if !is_check && (is_beyond || !among(READ, name)) && !seen.contains(&name) {
            seen.push(name);
            notes.lost(name, format!("{}: has no counterpart in ldirectord.cf", server.rest()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Input, convert};

    #[test]
    fn every_kind_of_virtual_server() {
        let text = "virtual_server_group G {\n 10.0.0.1-2 80\n fwmark 9\n\
            }\nvirtual_server group G {\n lvs_method TUN\n real_server 10.1.0.1 80 {\n MISC_CHECK {\n misc_path \
            \"/bin/c a\"\n }\n notify_up /x\n }\n\
            }\nvirtual_server fwmark 3 {\n delay_loop 4\n lb_algo sh\n persistence_timeout 0\n real_server fd00::1 443 \
            {\n SSL_GET {\n connect_timeout 7\n url {\n path /\n }\n }\n }\n\
            }\n";
        let inputs =
            [Input { node: "a".to_owned(), file: "a", text }, Input { node: "b".to_owned(), file: "b", text: "" }];
        let done = convert(&inputs, &|_, _| Ok(Vec::new())).expect("a configuration");
        let external = "\treal=10.1.0.1:80 ipip 1\n\tprotocol=tcp\n\tchecktype=external\n\tcheckcommand=/bin/c a\n";
        let marked = external.replace("tcp", "fwm");
        let expected = format!(
            "checktimeout=7\ncheckinterval=4\n\
             autoreload=yes\nquiescent=no\n\n\
             virtual=10.0.0.1:80\n{external}\n\
             virtual=10.0.0.2:80\n{external}\n\
             virtual=9\n{marked}\nvirtual6=3\n\
             \treal6=[fd00::1]:443 masq 1\n\tscheduler=sh\n\
             \tprotocol=fwm\n\tchecktype=negotiate\n\
             \tservice=https\n\trequest=\"/\"\n"
        );
        assert_eq!(done.director.as_deref(), Some(&*expected));
        let text = done.resources.expect("resources").text;
        assert!(text.contains("primitive ldirectord ocf:heartbeat:ldirectord"), "{text}");
        assert!(done.notes.subjects().contains(&"lost notify_up".to_owned()));
    }
}
