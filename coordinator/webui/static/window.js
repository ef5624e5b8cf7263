// Keeps a page up to date by server-sent events, and copies commands. Every page works without it.
const main = document.querySelector("main");
const toggle = document.querySelector("#live");
const retryMillis = 3000;
let source, retry, paused = false;

// patch makes the children of old like those of fresh. It keeps the nodes that stay, and with them
// focus, selection, scrolling, typed text and open details.
function patch(old, fresh) {
  const wanted = new Set([...fresh.children].map(e => e.id));
  const named = new Map();
  for (const e of [...old.children].filter(e => e.id)) {
    if (wanted.has(e.id)) named.set(e.id, e); else e.remove();
  }
  let at = old.firstChild;
  for (const node of [...fresh.childNodes]) {
    const same = node.id ? named.get(node.id) : at?.id ? null : at;
    if (same?.nodeName !== node.nodeName || same.parentNode !== old) {
      old.insertBefore(node, at);
      continue;
    }
    removeUntil(at, same);
    at = same.nextSibling;
    if (!same.isEqualNode(node)) update(same, node);
  }
  removeUntil(at, null);
}

function removeUntil(node, end) {
  while (node && node !== end) {
    const next = node.nextSibling;
    node.remove();
    node = next;
  }
}

function update(old, fresh) {
  if (old.nodeType !== Node.ELEMENT_NODE) {
    old.nodeValue = fresh.nodeValue;
    return;
  }
  for (const name of old.getAttributeNames()) {
    if (name !== "open" && !fresh.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const {name, value} of fresh.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  patch(old, fresh);
}

function say(text, tone, action) {
  toggle.textContent = text;
  toggle.className = tone;
  toggle.title = action;
}

// watch opens the stream if it should be open. A hidden tab has none, because a browser has only six
// connections to a server.
function watch() {
  source?.close();
  clearTimeout(retry);
  toggle.hidden = !main.hasAttribute("data-live");
  if (paused) say("Paused", "muted", "Resume the updates");
  if (toggle.hidden || paused || document.hidden) return;
  source = new EventSource(location.pathname + location.search);
  source.addEventListener("reader", event => {
    if (event.data !== (document.querySelector(".reader form a")?.textContent ?? "")) location.reload();
  });
  source.addEventListener("main", event => {
    say("Live", "good", "Pause the updates");
    patch(main, new DOMParser().parseFromString("<!doctype html><body>" + event.data, "text/html").body);
  });
  source.addEventListener("end", () => {
    main.removeAttribute("data-live");
    watch();
  });
  source.addEventListener("reload", () => location.reload());
  source.onerror = async () => {
    const refused = source.readyState === EventSource.CLOSED;
    source.close();
    say("Reconnecting", "warn", "Pause the updates");
    retry = setTimeout(watch, retryMillis);
    if (refused && (await fetch(location.href, {method: "HEAD"}).catch(() => null))?.status === 401) location.reload();
  };
}

toggle.addEventListener("click", () => {
  paused = !paused;
  watch();
});
document.addEventListener("visibilitychange", watch);
watch();

document.body.classList.toggle("copies", Boolean(navigator.clipboard));
main.addEventListener("click", async ({target}) => {
  if (!target.matches(".copy")) return;
  const text = target.closest(".paste").querySelector("pre").textContent;
  target.textContent = await navigator.clipboard.writeText(text).then(() => "Copied", () => "Not copied");
  setTimeout(() => target.textContent = "Copy", 2000);
});
