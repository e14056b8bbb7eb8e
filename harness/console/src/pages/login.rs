//! The page for people on other machines who have not logged in.

use super::document;
use crate::auth::Refusal;
use crate::texts::t;
use maud::{Html, html};

/// `refusal`: why the last attempt failed. `next`: the page that was asked for.
pub(super) fn page(refusal: Option<Refusal>, next: &str) -> Html {
    let error = refusal.map(|refusal| t!(if refusal == Refusal::Token { "refused-password" } else { refusal.key() }));
    let body = html! {
        body {
            main.login {
                h1 { "Metronome" }
                @if let Some(error) = error { p.old role="alert" { (error) } }
                form method="post" action="/login" {
                    input type="hidden" name="next" value=(next);
                    label for="name" { (t!("field-name")) }
                    input #name name="name" autocomplete="username" autocapitalize="off" required autofocus;
                    label for="password" { (t!("field-password")) }
                    input #password name="password" type="password" autocomplete="current-password" required;
                    button.main { (t!("log-in")) }
                }
            }
        }
    };
    document(&html! { (t!("log-in")) " – Metronome" }, &Html::default(), &body)
}
