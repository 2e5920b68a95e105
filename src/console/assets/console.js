// Live updates, local times, lists for phones and keyboard shortcuts. Every page works without it.
"use strict";

const $ = (id) => document.getElementById(id);
const body = document.body;

// Times arrive in UTC, which stays in the tooltip. The formats are those of format.rs.
const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
const formatter = (options) => new Intl.DateTimeFormat("en-GB", options).format;
const clock = formatter({ timeStyle: "short" });
const clockWithSeconds = formatter({ timeStyle: "medium" });
const exactTime = new Intl.DateTimeFormat("sv-SE", { dateStyle: "short", timeStyle: "long" }).format; // ISO 8601 order
const shortDay = formatter({ day: "numeric", month: "short" });
const longDay = formatter({ dateStyle: "long" });
const localDay = (date) => Date.UTC(date.getFullYear(), date.getMonth(), date.getDate());

function localTime(date, isDeadline) {
  const time = clock(date);
  if (isDeadline) return time === "23:59" ? longDay(date) : `${longDay(date)}, ${time}`;
  const age = (localDay(new Date()) - localDay(date)) / 86400000;
  if (age === 0) return time;
  return age >= -1 && age < 300 ? `${shortDay(date)}, ${time}` : `${shortDay(date)} ${date.getFullYear()}`;
}

// Gives each cell the title of its column, for the cards of console.css. The first cell heads the card.
function labelCells(table) {
  const headers = [...(table.tHead?.rows[0]?.cells ?? [])];
  if (headers.length < 3) return;
  const titles = headers.map((header) => (header.querySelector(".unseen") ? "" : header.textContent.trim()));
  const first = titles.findIndex(Boolean);
  table.classList.add("cards");
  for (const cell of table.querySelectorAll("tbody td")) {
    if (cell.cellIndex > first && titles[cell.cellIndex]) cell.dataset.label = titles[cell.cellIndex];
  }
}

// Runs on the page, and on each part that a live update replaces.
function enhance(part) {
  for (const time of part.querySelectorAll("time[datetime][title]")) {
    const date = new Date(time.dateTime);
    if (isNaN(date)) continue;
    time.textContent = "seconds" in time.dataset ? `${shortDay(date)}, ${clockWithSeconds(date)}` : localTime(date, "day" in time.dataset);
  }
  part.querySelectorAll("table:not(.matrix)").forEach(labelCells);
}

enhance(body);
for (const name of document.querySelectorAll("[data-zone]")) name.textContent = zone;

// An expiry date means the end of that day in the viewer's zone. A hidden field submits that instant.
for (const input of document.querySelectorAll("input[type=date][data-instant]")) {
  const instant = $(input.dataset.instant);
  const saved = instant.dataset.saved;
  const savedDay = saved && new Date(localDay(new Date(saved - 1))).toISOString().slice(0, 10);
  if (saved && !("submitted" in input.dataset)) input.value = savedDay;
  input.form.addEventListener("submit", () => {
    const end = new Date(`${input.value}T00:00`);
    instant.value = input.value === savedDay ? saved : end.setHours(24, 0, 0, 0) || "";
  });
}

// The ends of a period are entered in the viewer's zone and submitted in UTC.
for (const input of document.querySelectorAll("input[data-bound]")) {
  const isDay = input.type === "date";
  const saved = new Date(input.dataset.bound);
  if (!isNaN(saved)) input.value = new Date(saved - saved.getTimezoneOffset() * 60000).toISOString().slice(0, isDay ? 10 : 19);
  input.form.addEventListener("formdata", ({ formData }) => {
    const time = new Date(isDay ? `${input.value}T${input.name === "to" ? "23:59:59.999" : "00:00"}` : input.value);
    if (!isNaN(time)) formData.set(input.name, time.toISOString());
  });
}

// In a low window, the current entry may be below the visible part of the navigation.
const entry = document.querySelector(".menu [aria-current]");
if (entry) $("menu").scrollTop = entry.offsetTop + 3 * entry.offsetHeight - $("menu").clientHeight;

// On a narrow screen, the current tab may be outside its scrolling list.
for (const current of document.querySelectorAll(".tabs [aria-current]")) {
  const list = current.closest("ul");
  const centre = () => (list.scrollLeft = current.offsetLeft - (list.clientWidth - current.offsetWidth) / 2);
  new ResizeObserver(centre).observe(list);
  centre();
}

// Live updates: one stream while the page is visible. Changed values are replaced in place.
let source = null;
let paused = false;
try {
  paused = localStorage.paused === "yes";
} catch {}

function update({ set, rows }) {
  for (const [id, html] of Object.entries(set)) {
    const element = $(id);
    if (!element || element.contains(document.activeElement) || element.innerHTML === html) continue;
    element.innerHTML = html;
    enhance(element);
  }
  if (rows) compare(rows);
}

// Greys out removed rows, and counts new ones on a button that reloads the page.
function compare(rows) {
  const now = new Set(rows);
  let more = rows.length;
  for (const row of document.querySelectorAll("tbody tr[id]")) {
    const there = now.has(row.id);
    const box = row.querySelector("input[type=checkbox]");
    if (box && there === row.classList.contains("gone")) Object.assign(box, { checked: false, disabled: !there });
    row.classList.toggle("gone", !there);
    if (there) more -= 1;
  }
  const news = $("news");
  if (!news) return;
  more -= Number(news.dataset.spare); // rows that were there, but on the next page
  news.hidden = more <= 0;
  news.textContent = `Show ${more} new`;
}

// The server pings every 5 s, so a stream that is silent for this long is dead.
const STREAM_TIMEOUT = 20000;
// A stream that comes back within this time, for example from another node, is not reported.
const GRACE = 2000;
const MAX_BACKOFF = 5000;
let timer = null; // the stream timeout, or the next attempt to connect
let backoff = 0;
let lastContact = Date.now();

function watch() {
  const page = body.dataset.live;
  if (source || paused || document.hidden || page === undefined) return;
  source = new EventSource("live?page=" + encodeURIComponent(page));
  source.onmessage = (event) => {
    connected();
    update(JSON.parse(event.data));
  };
  // EventSource never retries after an error status, such as a load balancer's 503.
  source.onerror = () => reconnect("Connection lost.");
  source.addEventListener("ping", connected);
  source.addEventListener("isolated", findServingNode);
  source.addEventListener("busy", () => reconnect("This node has too many live pages open."));
  source.addEventListener("static", rest);
  source.addEventListener("out", () => {
    rest();
    if (!hasInput) return location.reload();
    paused = true;
    $("said")?.replaceChildren(notice("Your session has ended. Submit the form to log in again; what you have typed is kept, except passwords."));
  });
  expectEvent();
}

// A reload would lose what was typed.
let hasInput = false;
document.addEventListener("input", (event) => (hasInput ||= event.target.form?.method === "post"));

function notice(text) {
  const note = document.createElement("p");
  note.className = "notice";
  note.append(text);
  return note;
}

// Behind a load balancer, a ready node answers the probe. An ordinary request then moves this browser to one.
async function findServingNode() {
  try {
    const probe = await fetch("../plugins/restapi/v1/system/readiness");
    if (!probe.ok) return;
    await fetch("login", { redirect: "manual" });
  } catch {
    return;
  }
  reconnect("This node has no quorum.");
}

function expectEvent() {
  clearTimeout(timer);
  timer = setTimeout(() => reconnect("Connection lost."), STREAM_TIMEOUT);
}

function connected() {
  lastContact = Date.now();
  backoff = 0;
  $("connection")?.remove();
  expectEvent();
}

function reconnect(reason) {
  rest();
  if (backoff > 0 && Date.now() - lastContact >= GRACE) showDisconnected(reason);
  backoff = Math.min(backoff * 2 || 500, MAX_BACKOFF);
  timer = setTimeout(watch, backoff);
}

// The first update of a new stream has every value, and so restores the headline.
function showDisconnected(reason) {
  if ($("connection")) return;
  const since = exactTime(lastContact);
  const note = notice(`${reason} No updates since ${since}, so this page may be out of date. Reconnecting…`);
  note.id = "connection";
  note.classList.add("bad");
  note.setAttribute("role", "alert");
  $("main").prepend(note);
  const headline = document.querySelector("#verdict h1");
  if (!headline) return;
  headline.children[0].className = "dot quiet";
  headline.children[1].textContent = "Status unknown: no live updates.";
}

function rest() {
  clearTimeout(timer);
  source?.close();
  source = null;
}

document.addEventListener("visibilitychange", () => (document.hidden ? rest() : watch()));
addEventListener("pagehide", rest);
addEventListener("pageshow", watch);

const pause = $("pause");
if (pause) {
  const show = () => {
    pause.setAttribute("aria-pressed", paused);
    pause.textContent = paused ? "Updates paused" : "Pause updates";
  };
  pause.hidden = false;
  show();
  pause.onclick = () => {
    paused = !paused;
    try {
      localStorage.paused = paused ? "yes" : "no";
    } catch {}
    show();
    paused ? rest() : watch();
  };
}

// Selected rows stay selected when the page is reloaded to show new ones.
const rowBoxes = (parent) => [...parent.querySelectorAll("tbody input[type=checkbox]:enabled")];
$("news")?.addEventListener("click", () => {
  history.replaceState({ selected: rowBoxes(body).filter((box) => box.checked).map((box) => box.value) }, "");
  location.reload();
});
addEventListener("pageshow", () => {
  const selected = history.state?.selected;
  if (!selected) return;
  for (const box of rowBoxes(body)) box.checked = selected.includes(box.value);
  history.replaceState(null, "");
});

// Warns before the session expires. A request extends it, and the page that it returns has the new expiry.
function warnOfExpiry(ends) {
  const left = ends - Date.now();
  if (left > 120000) return setTimeout(warnOfExpiry, Math.min(left - 120000, 2 ** 31 - 1), ends);

  const note = notice("Your session expires in two minutes. ");
  const stay = document.createElement("button");
  stay.textContent = "Stay logged in";
  stay.onclick = async () => {
    const page = new DOMParser().parseFromString(await (await fetch("about")).text(), "text/html");
    const extended = Number(page.body.dataset.ends);
    if (!(extended > ends)) return note.replaceChildren("The session cannot be extended. Submitting a form leads to the login, and back to it.");
    note.remove();
    warnOfExpiry(extended);
  };
  note.append(stay);
  $("said")?.append(note);
}
if (Number(body.dataset.ends)) warnOfExpiry(Number(body.dataset.ends));

// The "select all" checkbox of a table.
for (const all of document.querySelectorAll("input[data-all]")) {
  all.hidden = false;
  all.onchange = () => {
    for (const one of rowBoxes(all.closest("table"))) one.checked = all.checked;
  };
}

// Single-key shortcuts, which the user can disable.
let keys = true;
try {
  keys = localStorage.keys !== "no";
} catch {}
const pages = { o: "./", c: "cluster", s: "sessions", r: "rooms", u: "users", g: "groups", a: "audit", e: "settings", k: "keys" };

function help() {
  let dialog = $("keys");
  if (!dialog) {
    dialog = document.createElement("dialog");
    dialog.id = "keys";
    dialog.setAttribute("aria-labelledby", "keys-title");
    const names = Object.entries(pages).map(([key, page]) => `<dt><kbd>g</kbd> <kbd>${key}</kbd></dt><dd>${page === "./" ? "overview" : page}</dd>`);
    dialog.innerHTML = `<h2 id="keys-title">Shortcuts</h2><dl class="facts"><dt><kbd>/</kbd></dt><dd>search</dd><dt><kbd>?</kbd></dt><dd>this help</dd>${names.join("")}</dl>
      <form method="dialog"><p><label><input type="checkbox" id="use-keys"> Enable keyboard shortcuts</label></p><button>Close</button></form>`;
    body.append(dialog);
    const use = $("use-keys");
    use.checked = keys;
    use.onchange = () => {
      keys = use.checked;
      try {
        localStorage.keys = keys ? "yes" : "no";
      } catch {}
    };
  }
  dialog.showModal();
}

const ask = $("help");
if (ask) {
  ask.hidden = false;
  ask.onclick = help;
}

let went = 0;
document.addEventListener("keydown", (event) => {
  const typing = event.target.closest?.("input, textarea, select, dialog");
  if (!keys || typing || event.ctrlKey || event.metaKey || event.altKey || !$("find")) return;
  if (event.key === "/") {
    event.preventDefault();
    $("find").focus();
  } else if (event.key === "?") {
    help();
  } else if (event.key === "g") {
    went = Date.now();
  } else if (Date.now() - went < 1500 && pages[event.key]) {
    location.href = pages[event.key];
  }
});

watch();
