// Live updates and Copy buttons. The server renders everything else.
"use strict";

const STALE = 10000; // ms until the age of the data is highlighted
const LOST = 30000; // ms without contact until the verdict is withdrawn
const RETRY = 2000;
const root = document.documentElement;
const { events, revision } = document.body.dataset;
let stream, opened;
let contact = Date.now();
let built = contact;
let confirmed = false; // the server has reported the age of the data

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
    root.classList.remove("lost");
    showAge();
  });
}

function showAge() {
  const age = Date.now() - built;
  const s = Math.floor(age / 1000);
  const text = s < 120 ? `${s} s` : s < 7200 ? `${Math.floor(s / 60)} min` : `${Math.floor(s / 3600)} h`;
  document.title = document.querySelector(root.classList.contains("lost") ? "#lost" : "[data-title]").dataset.title;
  root.classList.toggle("stale", age > STALE);
  document.getElementById("age").textContent = age > STALE ? `Data is ${text} old` : !confirmed ? "" : s < 2 ? " · live" : ` · ${text} ago`;
}

function watch() {
  if (document.hidden) return;
  const now = Date.now();
  showAge();
  if (now - contact > LOST) root.classList.add("lost");
  // A connection can also die silently.
  if (now - Math.max(contact, opened) > (stream.readyState === EventSource.CLOSED ? RETRY : STALE)) connect();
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
  document.addEventListener("visibilitychange", () => {
    contact = Math.max(contact, Date.now() - LOST + RETRY); // allow time to reconnect
    connect();
  });
  connect();
  setInterval(watch, 500);
}
