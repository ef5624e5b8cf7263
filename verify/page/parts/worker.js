
// The worker runs one job. It gives verify/cmd/checker bytes, and decides nothing itself.

const tries = 3; // an audit reads thousands of files, and one brief failure must not end it
const pauseMillis = 500;
const patienceMillis = 60000;
const auditPages = 8192; // 512 MiB

// body reads an answer, and stops once it has more than limit bytes.
async function body(response, limit) {
  const reader = response.body.getReader(), pieces = [];
  let size = 0;
  for (let next; !(next = await reader.read()).done; ) {
    pieces.push(next.value);
    if ((size += next.value.length) > limit) {
      await reader.cancel();
      break;
    }
  }
  const all = new Uint8Array(size);
  size = 0;
  for (const piece of pieces) {
    all.set(piece, size);
    size += piece.length;
  }
  return all;
}

let reached; // the address of the last answer, after redirects

// get returns a file of the farm, or null if there is none. It passes by the browser's cache,
// because a check is about what the farm serves now.
async function get(path, limit) {
  for (let n = 1; ; n++) {
    let why, again = n < tries;
    try {
      const response = await fetch(host.job.farm + path, {cache: "no-store", signal: AbortSignal.timeout(patienceMillis)});
      reached = response.url;
      if (response.status === 200) return await body(response, limit);
      if (response.status === 404) return null;
      if (response.status === 401) postMessage({login: true});
      if (response.status === 409 && path.startsWith("check/file/")) postMessage({pending: true});
      again &&= response.status === 429 || response.status >= 500;
      why = `the server answered ${response.status}`;
      if (response.headers.get("Content-Type")?.startsWith("text/plain")) {
        why += ": " + JSON.stringify(new TextDecoder().decode(await body(response, 300)).slice(0, 300).trim());
      }
    } catch (error) {
      why = `${host.job.farm} does not answer, or does not let this page read it (${error.message})`;
    }
    if (!again) throw new Error(why);
    await new Promise(wake => setTimeout(wake, n * pauseMillis));
  }
}

// wholeID asks the farm for the rest of a build's id. The checker then holds the dossier against that id.
async function wholeID(digits) {
  if (!await get(`build/${digits}/dossier`, 0)) throw new Error(`the farm's log has no result of a build whose id begins with ${digits}`);
  const id = reached.split("/").at(-2);
  return id.startsWith(digits) ? id : digits;
}

let toldAt = -Infinity;

globalThis.host = {
  job: null,
  fetch: get,
  slice: async (file, offset, size) => new Uint8Array(await file.slice(offset, offset + size).arrayBuffer()),
  progress(leaves, size, builds, deviations) {
    if (performance.now() - toldAt < 500 && leaves < size) return;
    toldAt = performance.now();
    postMessage({progress: {leaves, size, builds, deviations}});
  },
  finish: json => postMessage({answer: JSON.parse(json)}),
  refuse: why => postMessage({why}),
};

async function compile(base64) {
  const packed = Uint8Array.fromBase64?.(base64) ?? Uint8Array.from(atob(base64), c => c.charCodeAt(0));
  const stream = new Response(packed).body.pipeThrough(new DecompressionStream("gzip"));
  return WebAssembly.compile(await new Response(stream).arrayBuffer());
}

onunhandledrejection = event => host.refuse(`the checker failed: ${event.reason}`);

onmessage = async ({data: {job, checker}}) => {
  if (typeof checker === "string") {
    checker = await compile(checker);
    postMessage({compiled: checker}); // for the next job
  }
  host.job = job;
  try {
    if (job.kind === "build" && /^[0-9a-f]{8,63}$/i.test(job.build)) job.build = await wholeID(job.build.toLowerCase());
  } catch (error) {
    return host.refuse(error.message);
  }
  const go = new Go();
  const instance = await WebAssembly.instantiate(checker, go.importObject);
  try {
    // Go grows its memory in small steps, and each is slow. Pages that stay unused cost nothing.
    if (job.kind === "audit") instance.exports.mem.grow(auditPages);
  } catch {
    // A small device refuses that much at once. Go then asks for what it needs.
  }
  await go.run(instance);
  // The page takes only the first answer, so it sees this one only after a crash.
  host.refuse("the checker ended without an answer. The browser's console says why");
};
