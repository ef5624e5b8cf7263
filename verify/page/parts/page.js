"use strict";
// The page collects a job, gives it to a worker and shows the answer. Everything that a farm or a
// file says is set as text.

const $ = id => document.getElementById(id);
const served = location.protocol.startsWith("http");
const files = new Map(); // what the reader gave, by name
let worker, workerURL, compiled;

function add(parent, tag, text = "") {
  const child = parent.appendChild(document.createElement(tag));
  child.textContent = text;
  return child;
}

// show sets the result. The text is what gavel verify or gavel audit prints: sentences, and
// lists below their titles.
function show(state, headline, text = "") {
  $("result").hidden = false;
  $("result").dataset.state = state;
  $("running").hidden = state !== "busy";
  $("headline").textContent = headline;
  $("report").replaceChildren();
  const lines = text.split("\n").filter(Boolean), isItem = line => line?.startsWith("  - ");
  let list;
  lines.forEach((line, i) => {
    if (list && isItem(line)) {
      add(list, "li", line.slice(4));
    } else if (isItem(lines[i + 1])) {
      const group = add($("report"), "div");
      group.dataset.title = line;
      add(group, "h3", line);
      list = add(group, "ul");
    } else {
      add($("report"), "p", line);
    }
  });
}

function end(state, headline, text) {
  if (worker) {
    worker.onmessage = worker.onerror = null;
    worker.terminate();
    worker = null;
  }
  if (document.activeElement === $("stop")) $("result").focus();
  show(state, headline, text);
}

const refuse = why => end("unusable", "Nothing was checked", why);

// start runs the job that describe returns, and ends the one before.
function start(describe) {
  try {
    const job = {cluster: $("cluster").value.trim(), recovery: $("recovery").value.trim(), ...describe()};
    end("busy", `Checking ${job.what} …`);
    $("bar").value = 0;
    $("count").textContent = "";
    workerURL ??= URL.createObjectURL(new Blob([$("worker").textContent], {type: "text/javascript"}));
    worker = new Worker(workerURL);
    worker.onerror = event => refuse(`this browser cannot run the checker: ${event.message ?? "the worker did not start"}`);
    worker.onmessage = event => hear(job, event.data);
    worker.postMessage({job, checker: compiled ?? $("checker").textContent});
  } catch (error) {
    refuse(error.message);
  }
  $("result").focus();
}

function hear(job, message) {
  if (message.compiled) {
    compiled = message.compiled;
  } else if (message.progress) {
    const p = message.progress;
    $("bar").value = p.leaves / Math.max(p.size, 1);
    $("count").textContent = `${p.leaves} of ${p.size} leaves, ${p.builds} builds, ${p.deviations} deviations`;
  } else if (message.state === "unusable") {
    refuse(message.text);
  } else {
    end(message.state, `${message.headline} ${job.what}`, message.text);
  }
}

function farm() {
  const address = $("farm").value.trim();
  if (!/^https?:\/\/[^?#\s]+$/i.test(address)) throw new Error("the farm's address is needed, such as https://farm.example/");
  return address.replace(/\/*$/, "/");
}

const jobs = {
  build() {
    const build = $("build-id").value.trim(), file = $("output").files[0];
    return {kind: "build", farm: farm(), build, file, what: `${file ? file.name + " of " : ""}build ${build}`};
  },
  audit: () => ({kind: "audit", farm: farm(), what: `the log of ${farm()}`}),
  files() {
    const bundle = $("bundle").value, file = files.get($("file").value);
    if (!bundle) throw new Error("a proof or a bundle is needed, such as app.proof or summary.sigstore.json: choose it, or drop it on this page");
    return {kind: "files", parts: [...files.values()], bundle, key: $("key").value, file, what: file?.name ?? `${bundle}, without a file`};
  },
};

// offer lists the files in a menu. What the reader chose stays chosen; otherwise guess is.
function offer(menu, guess = "") {
  const was = menu.dataset.chosen;
  menu.length = 1;
  for (const name of [...files.keys()].sort()) menu.add(new Option(name, name));
  menu.value = was === "" || files.has(was) ? was : guess;
}

function take(more) {
  for (const file of more) files.set(file.name, file);
  const latest = pattern => [...files.keys()].findLast(name => pattern.test(name));
  offer($("bundle"), latest(/(^|\.)proof$|^summary\.sigstore\.json$/) ?? latest(/\.sigstore\.json$/));
  offer($("file"), latest(/^(?!(transcript|manifest|genesis|ends|(status|trusted_root|.*\.sigstore|.*\.dsse)\.json|.*\.pub|(.*\.)?proof)$)/));
  offer($("key"), files.has("genesis") ? "" : latest(/\.pub$/));
  $("held").textContent = files.size ? `Files: ${[...files.keys()].join(", ")}` : "No files yet.";
}

// follow starts the check that a link asks for. A link sets neither the farm nor the cluster's
// id: what to trust is the reader's choice.
function follow() {
  const asked = new URLSearchParams(location.hash.slice(1));
  if (asked.has("build")) $("build-id").value = asked.get("build");
  const kind = ["build", "audit"].find(name => asked.has(name));
  if (kind && served) start(jobs[kind]);
}

for (const [kind, describe] of Object.entries(jobs)) {
  $(`check-${kind}`).onsubmit = event => {
    event.preventDefault();
    start(describe);
  };
}
for (const menu of document.querySelectorAll("select")) menu.onchange = () => { menu.dataset.chosen = menu.value; };
$("cluster").oninput = () => {
  if (!$("result").hidden) refuse("the cluster's id has changed: check again");
};
$("stop").onclick = () => refuse("you stopped the check");
$("choose").onchange = () => {
  take($("choose").files);
  $("choose").value = "";
};
$("forget").onclick = () => {
  files.clear();
  take([]);
};
document.ondragover = event => event.preventDefault();
document.ondrop = event => {
  if (!event.dataTransfer.files.length || event.target === $("output")) return;
  event.preventDefault();
  take(event.dataTransfer.files);
  start(jobs.files);
};
if (served) $("farm").value = new URL(".", location).href;
$("links").hidden = !served;
$("loading").hidden = true;
$("forms").hidden = false;
onhashchange = follow;
follow();
