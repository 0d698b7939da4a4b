// Live updates and Copy buttons. The server renders everything else.
"use strict";

const STALE = 10000; // ms until the page says that its data is old
const LOST = 30000; // ms without contact until advice replaces the verdict
const RETRY = 2000;
const root = document.documentElement;
const { events, revision } = document.body.dataset;
let stream, opened;
let contact = Date.now();
let built = contact;
let confirmed = false; // the server has reported the age of the data
let shown = contact; // when the tab last became visible

const keyOf = (node) => `${node.nodeName} ${node.dataset?.key}`;

// morph makes old equal to fresh. It reuses nodes, which preserves focus, selection and open details.
function morph(old, fresh) {
  if (old.isEqualNode(fresh) || old.nodeName === "BUTTON") return;
  if (old.nodeType !== Node.ELEMENT_NODE) {
    old.nodeValue = fresh.nodeValue;
    return;
  }
  for (const name of old.getAttributeNames()) {
    if (name !== "open" && !fresh.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  const unused = {};
  for (const child of old.childNodes) (unused[keyOf(child)] ??= []).push(child);
  const children = [...fresh.childNodes].map((child) => {
    const match = unused[keyOf(child)]?.shift();
    if (match) morph(match, child);
    return match ?? child;
  });
  for (const child of Object.values(unused).flat()) child.remove();
  arrange(old, children);
}

// arrange puts children in order. Moving a node drops its focus and selection, so a node in use
// stays in place and the others move around it.
function arrange(parent, children) {
  const inUse = (node) => node.contains(document.activeElement) || node.contains(getSelection().anchorNode);
  let next = parent.firstChild;
  for (const child of children) {
    if (child !== next && inUse(child)) {
      while (next !== child) {
        next = next.nextSibling;
        parent.append(next.previousSibling);
      }
    }
    if (child === next) next = next.nextSibling;
    else parent.insertBefore(child, next);
  }
}

function connect() {
  stream?.close();
  if (document.hidden) return; // browsers allow only six connections per server
  opened = Date.now();
  stream = new EventSource(events);
  stream.onerror = () => stream.close(); // watch reconnects, even after an HTTP error
  stream.onmessage = ({ data }) => {
    const template = document.createElement("template");
    template.innerHTML = data;
    const fresh = template.content.firstElementChild;
    const old = document.getElementById(fresh.id);
    if (old) morph(old, fresh);
  };
  stream.addEventListener("tick", ({ data }) => {
    const [age, current] = data.split(" ");
    if (current !== revision) {
      stream.close();
      location.reload();
    }
    contact = Date.now();
    built = contact - age;
    confirmed = true;
    showContact();
  });
}

function formatSpan(ms) {
  const s = Math.floor(ms / 1000);
  return s < 120 ? `${s} s` : s < 7200 ? `${Math.floor(s / 60)} min` : `${Math.floor(s / 3600)} h`;
}

// since also counts the time by which the clock was set back, so that this cannot hide a silence.
const since = (time) => Math.abs(Date.now() - time);

function showContact() {
  const age = since(built);
  const silent = since(contact) > STALE;
  const reconnecting = document.hidden || since(shown) < RETRY;
  root.classList.toggle("stale", age > STALE);
  root.classList.toggle("silent", silent);
  root.classList.toggle("lost", since(contact) > LOST && !reconnecting);
  document.getElementById("silent-for").textContent = formatSpan(since(contact));
  document.getElementById("age").textContent =
    age > STALE ? `Data is ${formatSpan(age)} old` : !confirmed ? "" : age < 2000 ? " · live" : ` · ${formatSpan(age)} ago`;
  // A browser may stop a hidden tab's scripts at any time, so its title must stay true without them.
  const server = document.getElementById("silence").dataset.title;
  if (document.hidden) document.title = `Paused · ${server}`;
  else if (silent) document.title = `No data · ${server}`;
  else document.title = document.querySelector("main [data-title]").dataset.title;
  if (root.classList.contains("wall")) fitWall();
}

// fitWall shrinks the wall's text until long names and many incidents fit on the screen.
function fitWall() {
  const overflows = (e) => e.scrollHeight > e.clientHeight + 1;
  for (let percent = 100; percent >= 50; percent -= 5) {
    root.style.setProperty("--fit", percent / 100);
    if (![...document.querySelectorAll("main, .board")].some(overflows)) return;
  }
}

function watch() {
  if (document.hidden) return;
  showContact();
  // A connection can also die silently.
  if (Math.min(since(contact), since(opened)) > (stream.readyState === EventSource.CLOSED ? RETRY : STALE)) connect();
}

async function copy({ target }) {
  if (!target.matches(".command button")) return;
  const code = target.previousElementSibling;
  getSelection().selectAllChildren(code);
  let copied = true;
  try {
    await navigator.clipboard.writeText(code.textContent);
  } catch {
    copied = document.execCommand("copy"); // the clipboard API needs HTTPS or localhost
  }
  target.textContent = copied ? "Copied" : "Selected";
  setTimeout(() => (target.textContent = "Copy"), 2000);
}

root.classList.add("scripted");
document.addEventListener("click", copy);
if (events) {
  const resume = () => {
    shown = Date.now();
    connect();
    showContact();
  };
  document.addEventListener("visibilitychange", resume);
  resume();
  setInterval(watch, 500);
}
