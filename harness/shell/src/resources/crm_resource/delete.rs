//! Deletes a resource from the configuration [TR-6.8].

use super::super::state::change;
use super::Call;
use crate::failure::Failure;
use cib_core::cib::{Operation, Request};
use cib_core::xml::Document;

pub(super) fn delete(call: &mut Call<'_>) -> Result<(), Failure> {
    let element = call
        .args
        .value("resource-type")
        .ok_or_else(|| Failure::usage("You need to specify a resource type with -t"))?;
    let name = call.name();
    // Deleting what does not exist succeeds, so a wrong type would go unnoticed.
    if let Ok(cib) = call.source.read_configuration()
        && let Some(found) =
            cib.path(cib.root(), &["configuration", "resources"]).and_then(|all| cib.find_id(all, name))
        && cib.name(found) != element
    {
        return Err(Failure::new(format!("{name} is a {}, not a {element}", cib.name(found)), super::NO_SUCH));
    }
    // The element to delete is made from the user's words.
    let mut input = Document::new("resources");
    let root = input.root();
    let added = input.try_append(root, element).and_then(|element| input.try_set_attr(element, "id", name));
    added.map_err(|error| Failure::usage(error.to_string()))?;
    let input = input.children(root).next().map(|element| input.fragment(element)).unwrap_or(input);
    let request = Request::new(Operation::Delete).section("resources").input(input);
    change(&call.source, request, "crm_resource")
        .map_err(|code| Failure::of(&format!("Could not delete resource {name}"), code))
}
