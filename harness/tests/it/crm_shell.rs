//! Tests of the shell as a program that are not in its corpus: status, shadows, a simulated status, completion, help,
//! and the checker.

use harness_tool::compression::Compression;
use std::path::Path;
use std::process::{Command, Output};

const CIB: &str = r#"<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" admin_epoch="0" epoch="5"
    num_updates="0" have-quorum="1" dc-uuid="1">
<configuration><crm_config><cluster_property_set id="cib-bootstrap-options"><nvpair id="o1" name="stonith-enabled"
    value="false"/>
</cluster_property_set></crm_config><nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>
<resources><primitive id="A" class="ocf" provider="pacemaker" type="Dummy"/></resources><constraints/></configuration>
<status><node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"><lrm
    id="1"><lrm_resources>
<lrm_resource id="A" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="A_last_0" operation_key="A_start_0"
    operation="start"
 transition-key="1:1:0:11111111-2222-3333-4444-555555555555"
     transition-magic="0:0;1:1:0:11111111-2222-3333-4444-555555555555" call-id="2" rc-code="0" op-status="0"
     interval="0"/>
</lrm_resource></lrm_resources></lrm></node_state>
<node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"/></status></cib>"#;

/// A folder with a CIB, and the shell on it.
struct Shell(tempfile::TempDir);

impl Shell {
    fn new() -> Shell {
        let folder = tempfile::tempdir().expect("a folder");
        std::fs::write(folder.path().join("cib.xml"), CIB).expect("a file");
        Shell(folder)
    }

    fn folder(&self) -> &Path {
        self.0.path()
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_metronome"));
        command.args(words).env("CIB_file", self.folder().join("cib.xml")).env("CIB_shadow_dir", self.folder());
        command.env("CRM_CONFIG_FILE", self.folder().join("crm.conf"));
        command.env_remove("CIB_shadow").env("TZ", "UTC").env("LC_ALL", "C");
        command
    }

    fn metronome(&self, words: &[&str]) -> Output {
        self.command(words).output().expect("the program runs")
    }

    /// The output of these lines, and whether all of them succeeded.
    fn batch(&self, lines: &str) -> (String, bool) {
        let file = self.folder().join("lines");
        std::fs::write(&file, lines).expect("a file");
        let output = self.metronome(&["crm", "-f", file.to_str().expect("a plain path")]);
        (String::from_utf8_lossy(&output.stdout).into_owned(), output.status.success())
    }

    fn out(&self, words: &[&str]) -> String {
        String::from_utf8_lossy(&self.metronome(words).stdout).into_owned()
    }
}

#[test]
fn status_is_that_of_the_monitor() {
    let shell = Shell::new();
    let text = shell.out(&["crm", "status", "noheaders", "bynode"]);
    let expected = "Node List:\n  * Node n1: online:\n    * Resources:\n      * A\t(ocf:pacemaker:Dummy):\t Started\n  \
                    * Node n2: online:\n    * Resources:\n\n";
    assert_eq!(text, expected);
    let text = shell.out(&["crm", "status", "xml"]);
    assert!(text.starts_with("<crm_mon version=") && text.contains("<resource id=\"A\""), "{text}");
    let text = shell.out(&["crm_mon", "-1", "-r", "-Q"]);
    let expected = "Cluster Summary:\n  * Stack: unknown\n  * Current DC: n1 (version unknown) - partition with \
        quorum\n  * 2 nodes configured\n  * 1 resource instance configured\n\n\
        Node List:\n  * Online: [ n1 n2 ]\n\n\
        Full List of Resources:\n  * A\t(ocf:pacemaker:Dummy):\t Started n1\n";
    assert_eq!(text, expected);
    assert_eq!(shell.metronome(&["crm_mon", "--include=nonsense"]).status.code(), Some(64));
}

#[test]
fn unreadable_standard_input_is_a_failure() {
    let shell = Shell::new();
    let directory = std::fs::File::open(shell.folder()).expect("a directory");
    let output = shell.command(&["crm"]).stdin(directory).output().expect("the program runs");
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("standard input: "), "{output:?}");
}

#[test]
fn changes_are_tried_on_a_shadow() {
    let shell = Shell::new();
    let (text, fine) = shell.batch("cib new try\nconfigure tag t A\ncib diff\nconfigure show t\n");
    assert!(fine, "{text}");
    assert!(text.contains("INFO: cib.new: try shadow CIB created\n"), "{text}");
    assert!(text.contains("++ /cib/configuration:  <tags/>"), "{text}");
    assert!(text.ends_with("tag t A\n"), "{text}");
    assert!(!shell.out(&["crm", "configure", "show"]).contains("tag t"));
    assert!(shell.out(&["crm", "-c", "try", "configure", "show"]).contains("tag t"));
    let (text, fine) = shell.batch("cib commit try\ncib delete try\ncib use try\n");
    assert!(!fine, "the shadow is gone");
    assert!(text.contains("INFO: cib.commit: committed 'try' shadow CIB to the cluster\n"), "{text}");
    assert!(shell.out(&["crm", "configure", "show"]).contains("tag t"));
}

#[test]
fn a_simulated_status_can_be_edited() {
    let shell = Shell::new();
    let lines = "cibstatus node n1 offline\ncibstatus show changed\nconfigure ptest actions\ncibstatus origin\n";
    let (text, fine) = shell.batch(lines);
    assert!(fine, "{text}");
    assert!(text.contains("node:n1:offline\n"), "{text}");
    assert!(text.lines().any(|line| line.contains("Start") && line.ends_with(" n2 )")), "{text}");
    assert!(text.ends_with("live\n"), "{text}");
    // Nothing of it reaches the CIB.
    assert_eq!(std::fs::read_to_string(shell.folder().join("cib.xml")).expect("a file"), CIB);
}

#[test]
fn the_line_is_completed_and_explained() {
    let shell = Shell::new();
    let complete = |line: &str| shell.out(&["crm", "--compgen", &line.len().to_string(), line]);
    assert_eq!(complete("crm conf"), "configure\n");
    assert_eq!(complete("crm resource stop "), "A\n");
    assert_eq!(complete("crm node standby "), "n1\nn2\n");
    assert!(shell.out(&["crm", "configure", "help", "order"]).contains("\nUsage: order ID "));
}

#[test]
fn the_checker_is_asked_before_a_commit() {
    let shell = Shell::new();
    let (_, fine) = shell.batch("configure property stonith-enabled=true\n");
    assert!(!fine, "no fence device");
    let (text, fine) =
        shell.batch("configure primitive B ocf:pacemaker:Dummy meta target-role=Started\nconfigure show B\n");
    // Without agents on this machine the shell cannot know that there is one.
    if Path::new("/usr/lib/ocf/resource.d/pacemaker/Dummy").is_file() {
        assert!(fine && text.contains("primitive B"), "{text}");
    }
}

#[test]
fn only_a_node_that_is_away_is_deleted() {
    for (here, away) in [(r#"crmd="online""#, r#"crmd="offline""#), (r#"crmd="1767225815""#, r#"crmd="0""#)] {
        let shell = Shell::new();
        let file = shell.folder().join("cib.xml");
        std::fs::write(&file, CIB.replace(r#"crmd="online""#, here)).expect("a file");
        let output = shell.metronome(&["crm", "node", "delete", "n2"]);
        assert!(!output.status.success(), "{here}");
        let text = String::from_utf8_lossy(&output.stderr);
        assert!(text.contains("according to crm_node, node n2 is still active"), "{text}");
        std::fs::write(&file, CIB.replace(r#"crmd="online""#, away)).expect("a file");
        assert!(shell.metronome(&["crm", "node", "delete", "n2"]).status.success(), "{away}");
        assert!(!std::fs::read_to_string(&file).expect("a file").contains("n2"));
    }
}

#[test]
fn what_others_changed_meanwhile_stays() {
    let shell = Shell::new();
    // The filter does not change the text, but somebody else changes an option while it runs.
    let other = format!("{} crm configure property cluster-delay=78s", env!("CARGO_BIN_EXE_metronome"));
    let lines = format!("configure\ntag mine A\nfilter \"cat; {other} >/dev/null\"\ncommit\n");
    let (text, fine) = shell.batch(&lines);
    assert!(fine, "{text}");
    let shown = shell.out(&["crm", "configure", "show"]);
    assert!(shown.contains("tag mine A") && shown.contains("cluster-delay=78s"), "{shown}");
}

#[test]
fn tickets_come_and_go() {
    let shell = Shell::new();
    let lines = "site ticket show here\nsite ticket grant here\n\
        site ticket show here\nsite ticket standby here\n\
        site ticket show here\nsite ticket revoke here\n\
        site ticket delete here\nsite ticket show here\n";
    let (text, fine) = shell.batch(lines);
    let nothing = "INFO: apparently nothing to show for ticket here\n";
    assert_eq!(text, format!("{nothing}ticket here is granted\nticket here is granted, on standby\n{nothing}"));
    assert!(fine);
}

#[test]
fn unsupported_commands_are_named() {
    let shell = Shell::new();
    for words in [&["cluster", "rename", "x"][..], &["configure", "rsctest", "A"]] {
        let output = shell.metronome(&[&["crm"], words].concat());
        let text = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(!output.status.success() && text.contains("not part of this program: "), "{text}");
    }
}

#[test]
fn every_command_answers_to_help() {
    let shell = Shell::new();
    let list = shell.out(&["--help"]);
    let names: Vec<&str> = list.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next()).collect();
    assert!(names.contains(&"corosync-cmapctl"));
    for name in names {
        let output = shell.metronome(&[name, "--help"]);
        assert!(output.status.success() && output.stderr.is_empty() && !output.stdout.is_empty(), "{name}: {output:?}");
        let help = String::from_utf8_lossy(&output.stdout);
        assert!(help.lines().all(|line| line.chars().count() <= 80) && !help.contains('\u{1b}'), "{name}: {help}");
    }
}

#[test]
fn the_shell_uses_the_cib_that_all_tools_use() {
    let shell = Shell::new();
    assert!(shell.batch("configure\nrole look read xpath:/cib\nacl_target bob look\nproperty enable-acl=true\n").1);
    let refusal = |variables: &[(&str, &str)]| {
        let mut crm = Command::new(env!("CARGO_BIN_EXE_metronome"));
        crm.env_clear().current_dir(shell.folder()).env("METRONOME_SOCKET", "nobody").envs(variables.iter().copied());
        let output = crm.args(["crm", "resource", "move", "A", "n2"]).output().unwrap();
        assert!(!output.status.success());
        String::from_utf8(output.stderr).unwrap()
    };
    assert!(refusal(&[("CIB_file", "cib.xml"), ("CIB_user", "bob")]).contains("Permission denied"));
    assert!(refusal(&[("CIB_port", "1")]).contains("CIB_port"));
    assert!(!shell.out(&["cibadmin", "-Q"]).contains("cli-prefer"));

    let file = shell.folder().join("cib.xml");
    for compression in [Compression::Gzip, Compression::Bzip2, Compression::Xz] {
        std::fs::write(&file, compression.pack(CIB.as_bytes()).unwrap()).unwrap();
        assert!(shell.batch("resource move A n2").1 && shell.out(&["cibadmin", "-Q"]).contains("cli-prefer"));
        assert_eq!(Compression::of_file(&file), Some(compression));
    }
}

#[test]
fn every_tool_leaves_an_option_one_value() {
    let set = "<cluster_property_set id='cib-bootstrap-options'><nvpair id='new' name='stonith-timeout' \
        value='9s'/></cluster_property_set>";
    for words in [
        &["crm", "configure", "property", "stonith-timeout=9s"][..],
        &["crm_attribute", "-n", "stonith-timeout", "-v", "9s"],
        &["cibadmin", "--modify", "-X", set],
    ] {
        let shell = Shell::new();
        assert!(shell.batch("configure property fencing-timeout=5s").1 && shell.metronome(words).status.success());
        assert!(!shell.out(&["cibadmin", "-Q"]).contains("fencing-timeout"), "{words:?}");
        assert_eq!(shell.out(&["crm_attribute", "-qn", "fencing-timeout"]), "9s\n");
    }
}

#[test]
fn what_is_created_says_its_section() {
    let shell = Shell::new();
    for xml in [
        "<configuration><alerts><alert id='new-1' path='/a'/></alerts></configuration>",
        "<resources><primitive id='new-2' class='lsb' type='a'/></resources>",
        "<constraints><rsc_location id='new-3' rsc='A' node='n1' score='1'/></constraints>",
        "<tags><tag id='new-4'><obj_ref id='A'/></tag></tags>",
    ] {
        assert!(shell.metronome(&["cibadmin", "--create", "-X", xml]).status.success(), "{xml}");
    }
    assert_eq!(shell.out(&["cibadmin", "-Q"]).matches("\"new-").count(), 4);
}

#[test]
fn calls_for_pacemaker_2_are_answered() {
    let shell = Shell::new();
    assert_eq!(
        shell.out(&["crm", "status", "simple"]),
        "CLUSTER OK: 2 nodes online, 1 resource instance configured\n\n"
    );
    assert_eq!(shell.out(&["crm_resource", "-r", "A", "--get-property", "type", "--text-fancy"]), "Dummy\n");
    assert!(shell.batch("resource meta A show maintenance").1);
    let page = shell.out(&["crm_mon", "--web-cgi", "--html-title=a<b"]);
    assert!(page.starts_with("Content-Type: text/html\n\n") && page.contains("<title>a&lt;b</title>"), "{page}");

    let file = shell.folder().join("status.html");
    shell.metronome(&["crm_mon", "--output-as=html", "--output-to", file.to_str().unwrap()]);
    let usual = shell.folder().join("lines").metadata().unwrap().permissions();
    assert_eq!(file.metadata().unwrap().permissions(), usual);
}

#[test]
fn a_copy_of_a_running_cluster_is_shown_in_the_same_schema() {
    let shell = Shell::new();
    assert!(shell.batch("configure property dc-version=0.3.0-metronome").1);
    let status = shell.out(&["crm_mon", "--output-as=xml"]);
    assert!(status.contains("api-version=\"2.25\"") && !status.contains("removed="), "{status}");
}

#[test]
fn nodes_are_found_by_the_older_words_for_their_state() {
    let shell = Shell::new();
    let older = r#"in_ccm="true" crmd="online""#;
    let text =
        CIB.replacen(older, r#"in_ccm="1790000000" crmd="1790000001""#, 1).replace(older, r#"in_ccm="0" crmd="0""#);
    std::fs::write(shell.folder().join("cib.xml"), &text).expect("a file");
    for (condition, id) in [
        ("@crmd='online'", 1),
        ("@crmd = \"offline\"", 2),
        ("'true' != @in_ccm", 2),
        ("@crmd='online' and @in_ccm > 0", 1),
        ("@crmd > 0", 1),
    ] {
        let found = shell.out(&["cibadmin", "-Q", "--node-path", "--xpath", &format!("//node_state[{condition}]")]);
        assert_eq!(found, format!("/cib/status/node_state[@id='{id}']\n"), "{condition}");
    }
    assert_eq!(shell.out(&["crm", "node", "show"]).matches("(offline)").count(), 1);
    assert_eq!(std::fs::read_to_string(shell.folder().join("cib.xml")).expect("a file"), text);
}

#[test]
fn daemons_describe_their_options() {
    let shell = Shell::new();
    for (daemon, option, content) in [
        ("pacemaker-fenced", "pcmk_delay_max", "time 0s"),
        ("pacemaker-schedulerd", "stonith-enabled", "boolean true"),
        ("pacemaker-schedulerd", "no-quorum-policy", "select stop"),
        ("pacemaker-controld", "stonith-max-attempts", "integer 10"),
        ("pacemaker-based", "enable-acl", "boolean false"),
    ] {
        let doc = cib_core::xml::Document::parse(&shell.out(&[daemon, "metadata"])).expect("XML");
        let parameter = doc.descendants(doc.root()).find(|&it| doc.attr(it, "name") == Some(option)).expect(option);
        let found = doc.child(parameter, "content").expect(option);
        assert_eq!(["type", "default"].map(|name| doc.attr(found, name).unwrap_or_default()).join(" "), content);
    }
    assert!(shell.out(&["crm", "ra", "info", "pengine"]).contains("no-quorum-policy"));
    assert!(shell.out(&["pacemakerd", "--features"]).contains(&format!("Supporting v{}:", cib_core::cib::FEATURE_SET)));
    assert_eq!(shell.metronome(&["pacemakerd", "-f"]).status.code(), Some(64));
}

#[test]
fn hidden_options_of_pacemaker_2_are_known() {
    let shell = Shell::new();
    for (line, code) in [
        ("cibadmin -Q --no-bcast", 107),
        ("cibadmin -Q -b --force", 0),
        ("crm_resource --list --xml-legacy", 0),
        ("crmadmin -H", 64),
        ("crm_report --version", 0),
    ] {
        let output = shell.metronome(&line.split(' ').collect::<Vec<_>>());
        assert_eq!(output.status.code(), Some(code), "{line}");
        assert!(!String::from_utf8_lossy(&output.stderr).contains("Unknown option"), "{line}");
    }
}

#[test]
fn what_is_left_of_a_node_stands_at_the_start_of_a_line() {
    let shell = Shell::new();
    assert!(shell.batch("node utilization n1 set cpu 4\nresource utilization A set cpu 1").1);
    let text = shell.out(&["crm_simulate", "-LU"]);
    assert!(text.lines().any(|line| line == "Remaining: n1 capacity: cpu=3"), "{text}");
}

#[test]
fn remote_hosts_and_guests_are_nodes() {
    let shell = Shell::new();
    let text = "primitive far ocf:pacemaker:remote\nprimitive vm lsb:vm meta remote-node=guest\n\
                location l1 A 1: far\nlocation l2 A rule 1: #uname eq guest\nlocation l3 A 1: nowhere\n\
                primitive off stonith:fence_dummy\nfencing_topology far: off\n";
    let file = shell.folder().join("new.crm");
    std::fs::write(&file, text).expect("a file");
    let output = shell.metronome(&["crm", "-F", "configure", "load", "update", file.to_str().expect("a plain path")]);
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    let missed: Vec<&str> =
        said.lines().filter(|line| line.contains("referenced node") || line.contains("not a node")).collect();
    assert_eq!(missed, ["WARNING: l3: referenced node nowhere does not exist"], "{said}");
}

#[test]
fn verbs_answer_to_help_without_a_cluster() {
    let shell = Shell::new();
    std::fs::write(shell.folder().join("cib.xml"), "no CIB").expect("a file");
    for (line, usage) in [
        ("crm resource move --help", "Usage: move "),
        ("crm conf primitive -h", "Usage: primitive "),
        ("crm report --help", "Usage: report "),
        ("ra info --help", "Usage: ra "),
        ("help cibadmin", "cibadmin [OPTION"),
    ] {
        assert!(shell.out(&line.split(' ').collect::<Vec<_>>()).contains(usage), "{line}");
    }
}

#[test]
fn tools_warn_of_pasted_values() {
    let shell = Shell::new();
    let warning = |value: &str| {
        String::from_utf8_lossy(&shell.metronome(&["crm_attribute", "-n", "site", "-v", value]).stderr).into_owned()
    };
    assert!(warning("north\u{200B}").contains("the invisible character U+200B"));
    assert!(warning("\u{201C}north\u{201D}").contains("typographic quotes"));
    assert_eq!(warning("the \u{201C}north\u{201D} of K\u{F6}ln"), "");
}

#[test]
fn a_page_is_for_everybody_and_a_status_is_written_in_place() {
    use std::os::unix::fs::MetadataExt;
    let shell = Shell::new();
    let written = |form: &str| {
        let line =
            format!("umask 077; exec \"$0\" crm_mon -1 --xml-file cib.xml --output-as={form} --output-to={form}");
        let mut sh = Command::new("sh");
        let status = sh.args(["-c", &line, env!("CARGO_BIN_EXE_metronome")]).current_dir(shell.folder()).status();
        assert!(status.expect("a shell").success());
        std::fs::File::open(shell.folder().join(form)).expect("a file")
    };
    let about = |file: &std::fs::File| file.metadata().map(|it| (it.mode() & 0o777, it.ino())).expect("a file");
    assert_eq!(about(&written("html")).0, 0o644);
    let held = written("xml");
    assert_eq!(about(&written("xml")), (0o600, about(&held).1));
}

#[test]
fn an_injected_failure_is_newer_than_a_history_without_nodes_and_times() {
    let text = Shell::new().out(&["crm_simulate", "-L", "-S", "-i", "A_monitor_10000@n1=1"]);
    assert!(text.contains("Recover"), "{text}");
}

#[test]
fn a_restart_without_a_cluster_changes_nothing() {
    let shell = Shell::new();
    assert!(!shell.batch("resource restart A\n").1);
    assert!(!shell.out(&["crm", "configure", "show"]).contains("target-role"));
}

#[test]
fn ignoring_quorum_gets_a_warning_from_three_members_on() {
    let shell = Shell::new();
    for (line, warns) in [
        ("property no-quorum-policy=ignore", false),
        ("node far:remote", false),
        ("node n3", true),
        ("verify", true),
        ("property no-quorum-policy=stop", false),
        ("verify", false),
        ("property no-quorum-policy=ignore", true),
    ] {
        let output = shell.metronome(&Vec::from_iter(["crm", "configure"].into_iter().chain(line.split(' '))));
        // `verify` also looks for the agents, which need not be installed.
        assert!(output.status.success() || line == "verify", "{line}: {output:?}");
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(printed.matches("a service may run twice").count(), usize::from(warns), "{line}: {printed}");
    }
}

#[test]
fn a_shown_command_stores_its_value_when_it_is_pasted() {
    let shell = Shell::new();
    for value in
        ["a b", "a;b", "c$/Data$2024", "?a&b=1", "$(uname)", "it's `uname`", "a>b", "it's", r#"a \\ "b's""#, r"a\b"]
    {
        let command = cib_core::quoting::crm_command(&["resource", "param", "A", "set", "fake", value]);
        let mut sh = Command::new("sh");
        sh.args(["-c", &format!("\"$0\" {command}"), env!("CARGO_BIN_EXE_metronome")]).current_dir(shell.folder());
        assert!(sh.env("CIB_file", "cib.xml").output().unwrap().status.success(), "{command}");
        assert_eq!(shell.out(&["crm_resource", "-r", "A", "-g", "fake"]).trim_end(), value, "{command}");
    }
}

#[test]
fn slips_are_refused_and_explained() {
    let shell = Shell::new();
    for (line, said) in [
        ("configure group web adress A", "web refers to missing object adress"),
        ("configure clone all B", "all refers to missing object B"),
        ("configure order first Mandatory: adress A", "There is no terminal"),
        ("cluster remove n2", "There is no terminal"),
    ] {
        let output = shell.metronome(&Vec::from_iter(["crm"].into_iter().chain(line.split(' '))));
        assert!(!output.status.success() && String::from_utf8_lossy(&output.stderr).contains(said), "{output:?}");
        assert_eq!(std::fs::read_to_string(shell.folder().join("cib.xml")).unwrap(), CIB, "{line}");
    }
}
