"use strict";
// The picture of an answer: the sources at the top, a row for each level of steps, the file at the bottom.
// It folds what does not fit into boxes that stand for several steps.

const maxLevels = 5, maxColumns = 4;
const minBoxPixels = 140, maxBoxPixels = 560, linePixels = 18, padPixels = 9, gapPixels = 10, rowGapPixels = 30;
const railPixels = 14; // the left margin, in which arrows pass by rows

const plural = (n, noun) => `${n} ${noun}${n === 1 ? "" : "s"}`;

function whoBuilt({workers: [first, ...others] = [], reproduced, fault}) {
  if (fault === "refuted") return first ? `sent by ${first}` : "";
  const again = !reproduced ? "not reproduced" : `reproduced by ${others.join(", ") || reproduced}`;
  return first ? `built by ${first}, ${again}` : again;
}

// weight puts the steps first that a reader must see.
const weight = step => (step.fault ? 4 : 0) + (step.rejected ? 2 : 0) + (step.reproduced ? 0 : 1);

function stepBox(step) {
  const trust = step.fault ?? (step.reproduced ? `reproduced by ${step.reproduced}` : "not reproduced");
  return {steps: [step], tone: step.fault ? "fault" : "", lines: [
    ["name", step.output], ["command", step.command || "(the command is not shown)"], ["small", [trust, step.rejected && `${step.rejected.join(", ")} rejected`, step.workers?.join(", ")].filter(Boolean).join(" · ")],
  ]};
}

function foldedBox(steps) {
  if (steps.length === 1) return stepBox(steps[0]);
  const faults = steps.filter(step => step.fault).length, least = steps.reduce((n, step) => Math.min(n, step.reproduced), Infinity);
  const trust = faults ? `${faults} with a fault` : least ? `reproduced by ${least} or more` : "not all reproduced";
  return {steps, tone: faults ? "folded fault" : "folded", lines: [
    ["name", `${steps.length} more steps`], ["command", steps.slice(0, 9).map(step => step.output.split("/").pop()).join(", ")], ["small", trust],
  ]};
}

function sourcesBox(sources) {
  const lines = [["name", sources.count < 0 ? "Sources" : plural(sources.count, "source file")]];
  if (sources.names) lines.push(["command", sources.names.join(", ")]);
  lines.push(["small", sources.commit ? `said to be of commit ${sources.commit.slice(0, 12)}` : sources.count < 0 ? "not listed in this record" : "no commit is named"]);
  return {sources, tone: "sources", lines};
}

// fold returns the rows of boxes for the steps, from the file upwards. The levels in the middle of a long chain share a row.
function fold(nodes, columns) {
  const top = nodes.reduce((n, step) => Math.max(n, step.level), 0), middle = maxLevels >> 1, rows = [];
  for (const step of nodes) {
    const row = Math.min(step.level, Math.max(middle, step.level - (top + 1 - maxLevels)));
    (rows[row] ??= []).push(step);
  }
  return rows.map((steps, row) => {
    steps.sort((a, b) => weight(b) - weight(a) || a.level - b.level || a.output.localeCompare(b.output, "en", {numeric: true}));
    if (row === middle && top >= maxLevels) return [foldedBox(steps)];
    return [...steps.slice(0, columns - 1).map(stepBox), ...steps.length < columns ? [] : [foldedBox(steps.slice(columns - 1))]];
  });
}

function shape(parent, tag, attributes) {
  const child = parent.appendChild(document.createElementNS("http://www.w3.org/2000/svg", tag));
  for (const [name, value] of Object.entries(attributes)) child.setAttribute(name, value);
  return child;
}

// fit sets a text and shortens it to a width. A path keeps its end, which has the file's name.
function fit(element, text, pixels, keepEnd) {
  const letters = [...keepEnd ? text.slice(-300) : text.slice(0, 300)];
  element.textContent = letters.join("");
  for (let n = letters.length, now; n > 1 && (now = element.getComputedTextLength()) > pixels; ) {
    n = Math.max(1, Math.min(n - 1, Math.ceil(n * pixels / now)));
    element.textContent = keepEnd ? "…" + letters.slice(-n).join("") : letters.slice(0, n).join("") + "…";
  }
}

function drawBox(svg, box, choose) {
  const group = shape(svg, "g", {class: `box ${box.tone}`, transform: `translate(${box.x} ${box.y})`});
  shape(group, "rect", {width: box.width, height: box.height, rx: 8});
  box.lines.forEach(([kind, text], i) => {
    fit(shape(group, "text", {class: kind, x: padPixels, y: padPixels + 13 + i * linePixels}), text, box.width - 2 * padPixels, kind === "name");
  });
  if (!box.steps && !box.sources) return;
  group.role = "button";
  group.tabIndex = 0;
  group.ariaLabel = box.lines.map(([, text]) => text.slice(0, 200)).join("; ");
  group.onclick = () => {
    svg.querySelector(".current")?.classList.remove("current");
    group.classList.add("current");
    choose(box);
  };
  group.onkeydown = event => {
    if (event.key !== "Enter" && event.key !== " ") return;
    event.preventDefault();
    group.onclick();
  };
}

function drawArrow(svg, from, to) {
  const x1 = from.x + from.width / 2, y1 = from.y + from.height, y2 = to.y - 5, bend = rowGapPixels / 2;
  const x2 = to.x + to.width / 2;
  const d = from.row === to.row + 1
    ? `M${x1} ${y1}C${x1} ${y1 + bend} ${x2} ${y2 - bend} ${x2} ${y2}`
    : `M${from.x + 16} ${y1}v7H3V${y2 - 6}H${to.x + 16}V${y2}`;
  const tip = from.row === to.row + 1 ? x2 : to.x + 16;
  shape(svg, "path", {class: from.row === to.row + 1 ? "arrow" : "arrow far", d});
  shape(svg, "path", {class: "tip", d: `M${tip - 4} ${y2 - 1}h8l-4 6z`});
}

// draw replaces the content of place. It calls choose with a box that the reader chooses.
function draw(place, answer, name, choose) {
  const width = Math.min(place.clientWidth, 1000), inner = width - 2 * railPixels;
  const columns = Math.max(2, Math.min(maxColumns, Math.floor(inner / (1.5 * minBoxPixels))));
  const file = {tone: "file", lines: [["name", name], ["small", `${answer.title} · sha256:${answer.sha256}`]]}, sources = sourcesBox(answer.sources);
  const rows = [[file], ...fold(answer.nodes, columns), ...answer.sources.count ? [[sources]] : []], boxOf = new Map();
  let y = 2;
  for (let row = rows.length - 1; row >= 0; row--) {
    const boxes = rows[row], each = Math.min(maxBoxPixels, (inner + gapPixels) / boxes.length - gapPixels);
    const left = (width + gapPixels - boxes.length * (each + gapPixels)) / 2, height = boxes[0].lines.length * linePixels + 2 * padPixels;
    boxes.forEach((box, i) => {
      Object.assign(box, {row, x: left + i * (each + gapPixels), y, width: each, height, from: new Set()});
      for (const step of box.steps ?? []) boxOf.set(step, box);
    });
    y += height + rowGapPixels;
  }
  for (const step of answer.nodes) {
    const box = boxOf.get(step);
    if (step.level === 0) file.from.add(box);
    if (step.leaves) box.from.add(sources);
    for (const need of step.needs ?? []) box.from.add(boxOf.get(answer.nodes[need]));
  }
  place.replaceChildren();
  const height = y - rowGapPixels + 2;
  const svg = shape(place, "svg", {width, viewBox: `0 0 ${width} ${height}`, role: "group", "aria-label": "From the sources to the file"});
  const boxes = rows.toReversed().flat();
  for (const box of boxes) for (const from of box.from) if (from !== box) drawArrow(svg, from, box);
  for (const box of boxes) drawBox(svg, box, choose);
}
