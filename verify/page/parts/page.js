
// The page collects a job, gives it to a worker and shows the answer. Everything that a farm or a
// file says is set as text.

const $ = id => document.getElementById(id);
const served = location.protocol.startsWith("http");
const files = new Map(); // what the reader gave, by path
const maxExplained = 100; // steps of a folded box
const maxHeld = 30; // names of files below the drop zone
let worker, workerURL, compiled, shown, drawnWidth, lastJob;

function add(parent, tag, text = "") {
  const child = parent.appendChild(document.createElement(tag));
  child.textContent = text;
  return child;
}

const signs = {genuine: "✓", unconfirmed: "i", failed: "!", rejected: "✕", tampered: "✕", unknown: "?", unusable: "–", busy: "…"};

// show sets the result from an answer of the checker. what names the thing that was checked.
function show(answer, what = "") {
  shown = {answer, what};
  $("result").hidden = false;
  $("result").dataset.state = answer.ending;
  $("running").hidden = answer.ending !== "busy";
  $("sign").textContent = signs[answer.ending];
  $("headline").textContent = answer.title;
  $("subject").textContent = what;
  if (answer.sha256 && what) add($("subject"), "code", `sha256:${answer.sha256.slice(0, 12)}`).title = answer.sha256;
  $("lines").replaceChildren();
  for (const line of answer.lines ?? []) add($("lines"), "p", line).className = answer.ending === "unusable" ? "sentence" : "";
  $("graph").hidden = !answer.nodes;
  $("chosen").replaceChildren();
  $("picture").replaceChildren();
  if (answer.nodes) add($("chosen"), "p", "Choose a box to see all of it.").className = "muted";
  redraw();
  $("whole").hidden = !answer.report;
  $("whole").open = answer.ending === "tampered" && !answer.sha256; // only the report names the faults of a log
  showReport(answer.report ?? "");
}

function redraw() {
  drawnWidth = $("picture").clientWidth;
  if (shown?.answer.nodes) draw($("picture"), shown.answer, shown.what, explain);
}

// explain shows the whole content of a box of the picture.
function explain({steps, sources}) {
  const place = $("chosen"), more = (n, of) => n > 0 && add(place, "p", `The full report has ${n} more ${of}.`);
  place.replaceChildren();
  if (sources) {
    add(place, "h3", "Inputs that no step made");
    if (sources.commit) add(place, "p", `The build names commit ${sources.commit}. To compare the sources with it, run gavel verify FILE --source CLONE.`);
    if (sources.count < 0) add(place, "p", "The record of one build does not list its inputs. The proof of a file does.");
    if (sources.names) add(place, "pre", sources.names.join("\n"));
    more(sources.count - (sources.names?.length ?? 0), "inputs");
  }
  for (const step of steps?.slice(0, maxExplained) ?? []) {
    add(place, "h3", step.output);
    if (step.command) add(place, "pre", step.command);
    const line = add(place, "p", [step.why, whoBuilt(step), step.rejected && `the farm rejected the result of ${step.rejected.join(", ")}`].filter(Boolean).join("; ") + ". ");
    line.className = "sentence";
    if (served && step.build) add(line, "a", "Open its page").href = `build/${step.build}${step.row < 0 ? "" : "/action/" + step.row}`;
  }
  more(steps?.length - maxExplained, "steps");
  place.firstChild.scrollIntoView({block: "nearest"});
}

// showReport shows what gavel verify or gavel audit prints: sentences, and lists below their titles.
function showReport(text) {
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

function end(answer, what) {
  if (worker) {
    worker.onmessage = worker.onerror = null;
    worker.terminate();
    worker = null;
  }
  if (document.activeElement === $("stop")) $("result").focus();
  show(answer, what);
}

const refuse = why => end({ending: "unusable", title: "Nothing was checked", lines: [why]});

// fields are the inputs on which every answer depends.
const fields = {cluster: "the cluster's id", validators: "the number of validators", trial: "the choice about trial farms", recovery: "the recovery's id"};

// start runs the job that describe returns, and ends the one before.
function start(describe) {
  lastJob = describe;
  try {
    const demands = Object.fromEntries(Object.keys(fields).map(id => [id, $(id).value.trim()]));
    const job = {...demands, ...describe()};
    end({ending: "busy", title: "Checking …"}, job.what);
    $("bar").removeAttribute("value");
    $("count").textContent = "";
    workerURL ??= URL.createObjectURL(new Blob([$("worker").textContent], {type: "text/javascript"}));
    worker = new Worker(workerURL);
    worker.onerror = event => refuse(`this browser cannot run the checker: ${event.message ?? "the worker did not start"}`);
    worker.onmessage = event => hear(job, event.data);
    worker.postMessage({job, checker: compiled ?? $("checker").textContent});
  } catch (error) {
    refuse(error.message);
  }
  $("result").focus({preventScroll: true});
  scrollTo(0, 0);
}

function hear(job, message) {
  if (message.compiled) {
    compiled = message.compiled;
  } else if (message.progress) {
    const p = message.progress;
    $("bar").value = p.leaves / Math.max(p.size, 1);
    $("count").textContent = `${p.leaves} of ${p.size} leaves, ${p.builds} builds, ${p.deviations} violations`;
  } else if (message.login) {
    end({ending: "unusable", title: "Log in to check this file", lines: [served
      ? "this farm is private. Run gavel login --web, open the link that it prints, and drop the file again."
      : "this farm is private, and a saved page cannot log in. Run gavel prove FILE, and drop the proof here."]}, job.what);
  } else if (message.pending) {
    end({ending: "unusable", title: "The verdict is pending", lines: [
      "this farm built the file, and a step that led to it has no verdict yet. Drop the file again later, or wait with gavel confirm FILE."]}, job.what);
  } else if (message.answer) {
    end(message.answer, message.answer.subject ?? job.what);
  } else {
    refuse(message.why);
  }
}

const hasFarm = () => /^https?:\/\/[^?#\s]+$/i.test($("farm").value.trim());

function farm() {
  if (!hasFarm()) throw new Error("the farm's address is needed, such as https://farm.example/");
  return $("farm").value.trim().replace(/\/*$/, "/");
}

const jobs = {
  build() {
    const build = $("build-id").value.trim(), file = $("output").files[0];
    return {kind: "build", farm: farm(), build, file, what: `${file ? file.name + " of " : ""}build ${build}`};
  },
  audit: () => ({kind: "audit", farm: farm(), what: `the log of ${farm()}`}),
  files: () => ({
    kind: "files", farm: hasFarm() ? farm() : "", files: [...files], record: $("bundle").value, only: $("file").value, key: $("key").value,
    what: files.size === 1 ? [...files.keys()][0] : plural(files.size, "file"),
  }),
};

// offer lists the files in a menu, after its two fixed options. What the reader chose stays chosen.
function offer(menu) {
  const was = menu.value;
  menu.length = 2;
  for (const path of [...files.keys()].sort()) menu.add(new Option(path, path));
  menu.value = files.has(was) || was === "/" && files.size ? was : "";
}

// take adds pairs of a path and a file. A file replaces an earlier one of its path, and a folder replaces all of an earlier folder of
// its name. Equal paths among the new files get "./" in front, so that each is checked.
function take(more) {
  const top = path => path.replace(/^(\.\/)+/, "").split("/")[0], replaced = new Set(more.map(([path]) => top(path)));
  for (const path of files.keys()) if (replaced.has(top(path))) files.delete(path);
  for (let [path, file] of more) {
    while (files.has(path)) path = "./" + path;
    files.set(path, file);
  }
  document.querySelectorAll("select").forEach(offer);
  const paths = [...files.keys()], rest = paths.length - maxHeld;
  $("holding").hidden = !files.size;
  $("held").textContent = `Files: ${paths.slice(0, maxHeld).join(", ")}${rest > 0 ? `, and ${rest} more` : ""}`;
}

// filesIn returns the paths and files of a dropped directory and all that lies below it.
async function filesIn(directory, prefix) {
  const reader = directory.createReader(), found = [];
  for (let batch; (batch = await new Promise((done, fail) => reader.readEntries(done, fail))).length; ) {
    for (const entry of batch) {
      const path = `${prefix}/${entry.name}`;
      found.push(entry.isDirectory ? await filesIn(entry, path) : [[path, await new Promise((done, fail) => entry.file(done, fail))]]);
    }
  }
  return found.flat();
}

// filesInHandle is filesIn for a saved page, where Chromium cannot read a directory's entry.
async function filesInHandle(directory, prefix) {
  const found = [];
  for await (const handle of directory.values()) {
    const path = `${prefix}/${handle.name}`;
    found.push(handle.kind === "directory" ? await filesInHandle(handle, path) : [[path, await handle.getFile()]]);
  }
  return found.flat();
}

// takeDropped checks dropped files and folders. If a folder cannot be read completely, nothing is checked.
async function takeDropped(items) {
  const reading = [...items].filter(item => item.kind === "file").map(item => { // the items are gone after the first await
    const entry = item.webkitGetAsEntry(), file = item.getAsFile();
    if (!entry?.isDirectory) return [[file.name, file]];
    if (!served && item.getAsFileSystemHandle) return item.getAsFileSystemHandle().then(handle => filesInHandle(handle, entry.name));
    return filesIn(entry, entry.name);
  });
  end({ending: "busy", title: "Checking …"});
  try {
    take((await Promise.all(reading)).flat());
  } catch (error) {
    return refuse(`the browser cannot read the dropped folder (${error.name}). Use the button "choose a folder" instead.`);
  }
  start(jobs.files);
}

// showHeader adds the window's tabs. A mirror of the log serves this page without them.
async function showHeader() {
  const header = await fetch("check/header").then(r => r.json()).catch(() => null);
  for (const [name, path] of header?.tabs ?? []) {
    const link = add($("tabs"), "a", name);
    link.href = "." + path;
    if (path === "/check") link.ariaCurrent = "page";
  }
  $("reader").textContent = header?.reader ?? "";
  $("login").hidden = header?.reader !== "";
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
for (const [id, name] of Object.entries(fields)) {
  $(id).oninput = () => {
    if (!$("result").hidden) refuse(`${name} has changed: press Enter to check again`);
  };
  $(id).onkeydown = event => {
    if (event.key === "Enter" && lastJob) start(lastJob);
  };
}
$("stop").onclick = () => refuse("you stopped the check");
for (const input of [$("choose"), $("choose-folder")]) {
  input.onchange = () => {
    take([...input.files].map(file => [file.webkitRelativePath || file.name, file]));
    input.value = "";
    start(jobs.files);
  };
}
$("forget").onclick = () => {
  files.clear();
  take([]);
};
document.ondragover = event => event.preventDefault();
document.ondrop = event => {
  if (!event.dataTransfer.files.length || event.target === $("output")) return;
  event.preventDefault();
  takeDropped(event.dataTransfer.items);
};
onresize = () => $("picture").clientWidth !== drawnWidth && redraw();
if (served) {
  $("farm").value = new URL(".", location).href;
  $("save").href = location.pathname;
  showHeader();
}
$("loading").hidden = true;
$("forms").hidden = false;
onhashchange = follow;
follow();
