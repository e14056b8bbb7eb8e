"""Writes a recording as text. harness/tests/recorded/observe.rs describes the format, and writes the same."""
import re
import shlex
from collections.abc import Iterator
from pathlib import Path
from xml.etree import ElementTree

from .cluster import Step
from .sequences import Sequence

SETS = {"cluster_property_set", "instance_attributes", "meta_attributes", "utilization", "transient_attributes"}
IGNORED = {"dc-version", "cluster-infrastructure", "cluster-name", "have-watchdog", "last-lrm-refresh", "#feature-set"}
TOOLS = {"cibadmin", "crm_resource", "crm_attribute", "crm_node", "crm_ticket", "stonith_admin"}
QUERIES = {"--query", "-Q", "--help-all", "--show-metadata", "--list-options", "--validate", "--version"}
CALL = re.compile(r"^Running: (.*?)\n(.*?)^Return [Vv]alue: (-?\d+)", re.MULTILINE | re.DOTALL)


def facts(element: ElementTree.Element, owner: str = "cib") -> Iterator[str]:
    """The configuration, node attributes and tickets, without times and the ids of name-value pairs."""
    for child in element:
        name = child.get("name", "")
        if child.tag == "lrm" or name in IGNORED:
            continue
        if child.tag == "nvpair":
            yield f"{owner} {name}" + ("" if name.startswith("last-failure-") else f"={child.get('value', '')}")
        elif child.tag in SETS:
            yield from facts(child, owner if element.tag in SETS else f"{owner} {child.tag}")
        else:
            if "id" in child.attrib and child.tag != "node_state":
                pairs = sorted(f"{key}={value}" for key, value in child.items() if key != "last-granted")
                yield " ".join([owner, child.tag, *pairs])
            label = owner if child.tag == "operations" else child.get("uname") or child.get("id") or child.tag
            yield from facts(child, label)


def tool_calls(output: str) -> Iterator[tuple[str, int]]:
    """The calls in the output of `pcs --debug` that change the cluster or wait for it, each with its status."""
    for command, details, status in CALL.findall(output):
        path, *arguments = shlex.split(command)
        tool = Path(path).name
        if tool in TOOLS and not QUERIES.intersection(arguments) and "CIB_file=" not in details:
            line = shlex.join([tool, *arguments])
            if given := re.search(r"--Debug Input Start--(.*)--Debug Input End--", details, re.DOTALL):
                xml = re.sub(r">\s+<", "><", given[1].strip())
                if "configuration" in arguments:
                    xml = re.sub("<status>.*</status>", "<status/>", xml)
                line = f"printf %s {shlex.quote(xml)} | {line}"
            yield line, int(status)


def observations(step: Step, before: Step | None) -> Iterator[tuple[str, list[str]]]:
    """The lines of a step, as a key and its words. Of the cluster's start only the result counts."""
    if before:
        statuses = [step.status]
        if step.line.startswith("pcs "):
            calls = list(tool_calls(step.output))
            yield from (("tool", [line]) for line, _ in calls)
            statuses = [status for _, status in calls]
        yield "status", [{0: "ok", 124: "timeout"}.get(status, "error") for status in statuses]
        yield "probes", sorted({place for place, action in step.calls if action == "probe"})
        actions = [(place, action) for place, action in step.calls if action != "probe"]
        yield "calls", [f"{place}={','.join(action for at, action in actions if at == place)}"
                        for place in sorted({place for place, _ in actions})]
        yield "fenced", [line.split()[0] for line in step.fenced]
        old, new = (set(facts(ElementTree.fromstring(one.cib))) for one in (before, step))
        yield from (("cib", ["-", fact]) for fact in sorted(old - new))
        yield from (("cib", ["+", fact]) for fact in sorted(new - old))
    yield "runs", sorted(place + ("*" if role == "promoted" else "") for place, role in step.roles.items())
    yield "monitors", step.monitored


def render(sequence: Sequence, steps: list[Step]) -> str:
    text = f"sequence {sequence.seed} {sequence.configuration} {sequence.state}\n"
    for step, before in zip(steps, [None, *steps[:-1]], strict=True):
        text += f"$ {step.line}\n" if before else ""
        text += "".join(f"  {key} {' '.join(words)}\n" for key, words in observations(step, before) if words)
    return text
