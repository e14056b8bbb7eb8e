//! A transition graph as a picture.

use crate::scheduler::graph::{ElementKind, Graph};
use cib_core::xml::escape_attribute;
use petgraph::visit::{Topo, Walker};
use rustc_hash::FxHashMap;
use std::fmt::Write;

const BOX_HEIGHT: usize = 26;
const ROW_GAP: usize = 44;
const COLUMN_GAP: usize = 18;
const MARGIN: usize = 20;
const CHARACTER: usize = 7;

/// A box of the picture.
struct Placed {
    x: usize,
    y: usize,
    width: usize,
}

/// Draws the graph as SVG. Each action is below everything that it waits for; pseudo-actions are dashed, and fencing is
/// red.
#[must_use]
pub fn svg(graph: &Graph) -> String {
    let layers = layers(graph);
    let labels: Vec<String> = graph.synapses.iter().map(|s| label(&s.action.element)).collect();
    let places = place(&layers, &labels);
    let width = places.iter().map(|p| p.x + p.width).max().unwrap_or(0) + MARGIN;
    let height = places.iter().map(|p| p.y + BOX_HEIGHT).max().unwrap_or(0) + MARGIN;
    let mut out = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" viewBox=\"0 0 {width} \
         {height}\" font-family=\"monospace\" font-size=\"12\">\n\
         <defs><marker id=\"arrow\" viewBox=\"0 0 8 8\" refX=\"8\" refY=\"4\" markerWidth=\"7\" markerHeight=\"7\" \
         orient=\"auto\"><path d=\"M0 0L8 4L0 8z\" fill=\"#888\"/></marker></defs>\n"
    );
    let index = by_action(graph);
    for (at, synapse) in graph.synapses.iter().enumerate() {
        for input in &synapse.inputs {
            let Some(&from) = index.get(&input.id) else { continue };
            let (a, b) = (&places[from], &places[at]);
            let _ = writeln!(
                out,
                "<line x1=\"{}\" y1=\"{}\" x2=\"{}\" y2=\"{}\" stroke=\"#888\" marker-end=\"url(#arrow)\"/>",
                a.x + a.width / 2,
                a.y + BOX_HEIGHT,
                b.x + b.width / 2,
                b.y
            );
        }
    }
    for (at, synapse) in graph.synapses.iter().enumerate() {
        let p = &places[at];
        let element = &synapse.action.element;
        let (stroke, dash) = match element.kind {
            ElementKind::Pseudo => ("#b8860b", " stroke-dasharray=\"4 3\""),
            ElementKind::Resource => ("#2e7d32", ""),
            ElementKind::Cluster if element.operation == "stonith" => ("#c62828", ""),
            ElementKind::Cluster => ("#1565c0", ""),
        };
        let _ = writeln!(
            out,
            "<rect x=\"{}\" y=\"{}\" width=\"{}\" height=\"{BOX_HEIGHT}\" rx=\"5\" fill=\"#fff\" \
             stroke=\"{stroke}\"{dash}/><text x=\"{}\" y=\"{}\" text-anchor=\"middle\">{}</text>",
            p.x,
            p.y,
            p.width,
            p.x + p.width / 2,
            p.y + 17,
            escape_attribute(&labels[at])
        );
    }
    out.push_str("</svg>\n");
    out
}

fn label(element: &crate::scheduler::graph::Element) -> String {
    match &element.node {
        Some(node) => format!("{} {}", element.key, node.name),
        None => element.key.clone(),
    }
}

fn by_action(graph: &Graph) -> FxHashMap<u32, usize> {
    graph.synapses.iter().enumerate().map(|(at, s)| (s.action.element.id, at)).collect()
}

/// The layer of each synapse: one below the lowest of its inputs. Synapses in or after a cycle go to the end.
fn layers(graph: &Graph) -> Vec<usize> {
    let steps = graph.to_petgraph();
    let mut depths = vec![0; steps.node_count()];
    let mut layers = vec![None; steps.node_count()];
    // `Topo` visits no node in or after a cycle.
    for step in Topo::new(&steps).iter(&steps) {
        let depth = depths[step.index()];
        layers[step.index()] = Some(depth);
        for next in steps.neighbors(step) {
            depths[next.index()] = depths[next.index()].max(depth + 1);
        }
    }
    let last = depths.into_iter().max().unwrap_or(0) + 1;
    layers.into_iter().map(|layer| layer.unwrap_or(last)).collect()
}

fn place(layers: &[usize], labels: &[String]) -> Vec<Placed> {
    let mut right: Vec<usize> = vec![MARGIN; layers.iter().copied().max().map_or(0, |l| l + 1)];
    let mut places = Vec::with_capacity(layers.len());
    for (&layer, label) in layers.iter().zip(labels) {
        let width = label.chars().count() * CHARACTER + 16;
        places.push(Placed { x: right[layer], y: MARGIN + layer * (BOX_HEIGHT + ROW_GAP), width });
        right[layer] += width + COLUMN_GAP;
    }
    places
}
