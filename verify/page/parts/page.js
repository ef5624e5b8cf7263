
// The page collects a job, gives it to a worker and shows the answer. Everything that a farm or a
// file says is set as text.

const $ = id => document.getElementById(id);
const served = location.protocol.startsWith("http");
const files = new Map(); // what the reader gave, by name
const maxExplained = 100; // steps of a folded box
let worker, workerURL, compiled, shown, drawnWidth;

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

// start runs the job that describe returns, and ends the one before.
function start(describe) {
  try {
    const job = {cluster: $("cluster").value.trim(), recovery: $("recovery").value.trim(), ...describe()};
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
    if (job.bundle && job.file) message.answer.lines.push(`The record is ${job.bundle}, which you gave.`);
    end(message.answer, job.what);
  } else {
    refuse(message.why);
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
    if (!bundle && file && $("farm").value.trim()) return {kind: "lookup", farm: farm(), file, what: file.name};
    if (!bundle) throw new Error("a proof or a bundle is missing, such as app.proof or summary.sigstore.json. Drop it here too, or enter the farm's address below.");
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

// take adds files, and guesses from their names which is which.
function take(more) {
  for (const file of more) {
    files.delete(file.name); // the latest file comes last
    files.set(file.name, file);
  }
  const latest = pattern => [...files.keys()].findLast(name => pattern.test(name));
  const record = latest(/^(?!graph\.proof$)(.*\.)?proof$|^summary\.sigstore\.json$/) ?? latest(/\.sigstore\.json$|^graph\.proof$/);
  offer($("bundle"), record);
  offer($("file"), latest(record ? /^(?!(transcript|manifest|genesis|ends|(status|trusted_root|.*\.sigstore|.*\.dsse)\.json|.*\.pub|(.*\.)?proof)$)/ : /^/));
  offer($("key"), files.has("genesis") ? "" : latest(/\.pub$/));
  $("holding").hidden = !files.size;
  $("held").textContent = `Files: ${[...files.keys()].join(", ")}`;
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
for (const menu of document.querySelectorAll("select")) menu.onchange = () => { menu.dataset.chosen = menu.value; };
$("cluster").oninput = () => {
  if (!$("result").hidden) refuse("the cluster's id has changed: check again");
};
$("stop").onclick = () => refuse("you stopped the check");
$("choose").onchange = () => {
  take($("choose").files);
  $("choose").value = "";
  start(jobs.files);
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
