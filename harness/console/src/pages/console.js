// Refreshes the page every second and patches what differs. Shows times in the viewer's time zone.
// Every page works without this script.
"use strict";

const RHYTHM = 1000;
let confirmed = Date.now();

function localise(root) {
  const today = new Date().toDateString();
  const two = n => String(n).padStart(2, "0");
  const clockOf = at => [at.getHours(), at.getMinutes(), at.getSeconds()].map(two).join(":");
  for (const tick of root.querySelectorAll("[data-time]")) {
    const at = new Date(tick.dataset.time);
    tick.textContent = tick.hasAttribute("data-days") ? at.toLocaleDateString(document.documentElement.lang, { day: "numeric", month: "short" }) : clockOf(at);
  }
  for (const time of root.querySelectorAll("time[datetime]")) {
    const at = new Date(time.dateTime);
    if (isNaN(at)) continue;
    const clock = clockOf(at);
    const day = [at.getFullYear(), two(at.getMonth() + 1), two(at.getDate())].join("-");
    time.textContent = at.toDateString() === today ? clock : `${day} ${clock}`;
    time.title = at.toString();
  }
  const zone = root.querySelector("#zone");
  if (zone) {
    const minutes = -new Date().getTimezoneOffset(), size = Math.abs(minutes);
    const offset = `UTC${minutes < 0 ? "−" : "+"}${Math.floor(size / 60)}${size % 60 ? ":" + String(size % 60).padStart(2, "0") : ""}`;
    zone.textContent = `${Intl.DateTimeFormat().resolvedOptions().timeZone} (${offset})`;
  }
}

// Makes `old` like `now` and leaves alone what is equal: what is selected, unfolded or focused stays so.
function morph(old, now) {
  if (old.nodeType !== now.nodeType || old.nodeName !== now.nodeName || old.id !== now.id) {
    old.replaceWith(document.importNode(now, true));
    return;
  }
  if (old.nodeType !== Node.ELEMENT_NODE) {
    if (old.nodeValue !== now.nodeValue) old.nodeValue = now.nodeValue;
    return;
  }
  const kept = name => name === "open" && old.nodeName === "DETAILS";
  for (const { name } of [...old.attributes]) if (!now.hasAttribute(name) && !kept(name)) old.removeAttribute(name);
  for (const { name, value } of now.attributes) if (old.getAttribute(name) !== value && !kept(name)) old.setAttribute(name, value);
  // Elements with an id are matched wherever they have moved.
  const known = new Map([...old.children].filter(child => child.id).map(child => [child.id, child]));
  let place = old.firstChild;
  for (const child of now.childNodes) {
    const match = child.id ? known.get(child.id) : place && !place.id ? place : null;
    if (!match) old.insertBefore(document.importNode(child, true), place);
    else {
      if (match === place) place = place.nextSibling;
      else old.insertBefore(match, place);
      morph(match, child);
    }
  }
  while (place) {
    const next = place.nextSibling;
    place.remove();
    place = next;
  }
}

function silent() {
  const seconds = Math.round((Date.now() - confirmed) / 1000);
  if (seconds >= 3) warn(document.body.dataset.silent.replace("#", new Date(confirmed).toLocaleTimeString()));
}

function warn(text) {
  let line = document.querySelector("#silent");
  if (!line) {
    line = document.createElement("p");
    line.id = "silent";
    line.className = "old";
    line.setAttribute("role", "alert");
    document.querySelector("header").append(line);
  }
  if (line.textContent !== text) line.textContent = text;
}

async function follow() {
  const begin = Date.now();
  if (!document.hidden) {
    try {
      const answer = await fetch(location.href, { cache: "no-store", signal: AbortSignal.timeout(10000) });
      if (answer.redirected) return location.assign(answer.url);
      if (answer.status === 403) return warn(document.body.dataset.ended);
      const now = new DOMParser().parseFromString(await answer.text(), "text/html");
      if (answer.ok && now.querySelector("main")) {
        confirmed = Date.now();
        localise(now);
        document.title = now.title;
        morph(document.body, now.body);
        offerCopy();
      }
    } catch { /* said below */ }
    silent();
  }
  // A page that takes long to make is asked for less often.
  if (document.body.hasAttribute("data-live")) setTimeout(follow, Math.max(RHYTHM, 4 * (Date.now() - begin)));
}

// Validates a field on the server as soon as the user has filled it in.
function checkFields(form) {
  const touched = new Set([...form.querySelectorAll("[aria-invalid]")].map(field => field.name));
  let asked = 0, timer;
  async function check() {
    const turn = ++asked;
    const answer = await fetch("/check", { method: "POST", body: new URLSearchParams(new FormData(form)) }).catch(() => null);
    if (!answer?.ok) return;
    const complaints = [...new DOMParser().parseFromString(await answer.text(), "text/html").querySelectorAll("li")];
    if (turn !== asked) return;
    for (const name of touched) {
      const text = complaints.find(item => item.dataset.field === name)?.textContent ?? "";
      const line = document.getElementById(`${name}-wrong`);
      if (line.textContent !== text) line.textContent = text;
      document.getElementById(name).ariaInvalid = text ? "true" : null;
    }
  }
  form.addEventListener("change", event => { touched.add(event.target.name); check() });
  // An error disappears while its field is being corrected.
  form.addEventListener("input", event => {
    clearTimeout(timer);
    if (event.target.ariaInvalid) timer = setTimeout(check, 400);
  });
}

// Fetches the slow part of a preview, which replaces its form. On failure the form's button reappears.
async function complete(form) {
  const button = form.querySelector("button");
  button.hidden = true;
  try {
    const answer = await fetch(form.action, { method: "POST", body: new URLSearchParams(new FormData(form)) });
    const now = new DOMParser().parseFromString(await answer.text(), "text/html");
    morph(document.querySelector("main"), now.querySelector("main"));
  } catch {
    button.hidden = false;
  }
}

function offerCopy() {
  const button = document.getElementById("copy");
  if (!button || !navigator.clipboard) return;
  button.hidden = false;
  button.onclick = () => navigator.clipboard.writeText(location.href).then(() => { button.textContent = button.dataset.done });
}

localise(document);
offerCopy();
document.querySelectorAll("form#task").forEach(checkFields);
document.querySelectorAll("form#slow").forEach(complete);
if (document.body.hasAttribute("data-live")) setTimeout(follow, RHYTHM);
document.addEventListener("visibilitychange", () => { if (!document.hidden) confirmed = Date.now() });
