// Polls status.json and draws it. Text from the cluster enters the page only through textContent.
"use strict";

const POLL_MS = 1000;
const TIMEOUT_MS = 8000;
const WINDOW_MS = 120000;
const PLOT = { left: 68, right: 336, top: 14, bottom: 134, viewBox: "0 0 340 152" };
const UNKNOWN = "–";
const COUNTERS = ["reads", "writes", "read_bytes", "write_bytes", "commits", "commit_us_sum"];
const MOUNT_COUNTERS = ["operations", "read_bytes", "write_bytes", "recalls", "waits"];
const OPERATION_BYTES = 65536; // So many bytes weigh as much as one operation, as in `quorumfs top`.

function scaled(value, step, units) {
  if (!Number.isFinite(value)) return UNKNOWN;
  let unit = 0;
  for (; value >= step && unit < units.length - 1; unit++) value /= step;
  return Number(value.toFixed(value < 100 ? 1 : 0)) + units[unit];
}

const bytes = value => scaled(value, 1024, [" B", " KiB", " MiB", " GiB", " TiB"]);
const duration = us => scaled(us, 1000, [" µs", " ms", " s"]);
const count = value => value?.toLocaleString("en") ?? UNKNOWN;
const date = seconds => seconds ? `${new Date(seconds * 1000).toISOString().slice(0, 16).replace("T", " ")} UTC` : UNKNOWN;
const byId = id => document.getElementById(id);

const CHARTS = [
  { id: "operations", series: { reads: "reads", writes: "writes" }, step: 1000,
    format: value => scaled(value, 1000, ["/s", "k/s", "M/s"]) },
  { id: "throughput", series: { read_bytes: "read", write_bytes: "written" }, step: 1024,
    format: value => scaled(value, 1024, [" B/s", " KiB/s", " MiB/s", " GiB/s"]) },
  { id: "latency", series: { mean: "mean", p99: "p99" }, step: 1000, format: duration },
];

function element(tag, text, className = "") {
  return Object.assign(document.createElement(tag), { textContent: text, className });
}

function shape(tag, attributes, text = "") {
  const node = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value);
  node.textContent = text;
  return node;
}

// ---- rates ----

function buckets(member) {
  return new Map([...member.commit_us_buckets.matchAll(/(\d+):(\d+)/g)].map(pair => [+pair[1], +pair[2]]));
}

// Interpolates inside the bucket of a cumulative histogram that holds the given rank.
function valueAtRank(histogram, rank) {
  let lower = 0, below = 0;
  for (const [bound, total] of histogram) {
    if (total >= rank) return lower + (bound - lower) * (rank - below) / (total - below);
    [lower, below] = [bound, total];
  }
  return lower;
}

// Counters belong to one node and restart with it, so differences are taken for each node and then added.
function sampleBetween(before, after) {
  const seconds = (after.sampled_ms - before.sampled_ms) / 1000;
  const sample = Object.fromEntries(COUNTERS.map(key => [key, 0]));
  const histogram = new Map();
  for (const member of after.members.filter(m => m.answered)) {
    const old = before.members.find(m => m.id === member.id && m.answered);
    if (!old || COUNTERS.some(key => member[key] < old[key])) continue;
    for (const key of COUNTERS) sample[key] += (member[key] - old[key]) / seconds;
    const oldBuckets = buckets(old);
    for (const [bound, total] of buckets(member)) {
      histogram.set(bound, (histogram.get(bound) ?? 0) + (total - (oldBuckets.get(bound) ?? 0)) / seconds);
    }
  }
  if (sample.commits > 0) {
    sample.mean = sample.commit_us_sum / sample.commits;
    sample.p99 = valueAtRank(histogram, 0.99 * sample.commits);
  }
  return sample;
}

// The counters of a mount are sums over the nodes, so two surveys are comparable only if the same nodes have answered.
function mountRates(before, after, id) {
  const sources = status => status.members.filter(m => m.answered).map(m => m.id).sort().join();
  const old = before?.mount_activity[id], seconds = (after.sampled_ms - before?.sampled_ms) / 1000;
  if (!old || seconds <= 0 || sources(before) !== sources(after)) return {};
  return Object.fromEntries(MOUNT_COUNTERS.map(key => [key, Math.max(0, after.mount_activity[id][key] - old[key]) / seconds]));
}

// ---- drawing ----

// Rounds up to 1, 2 or 5 times a power of ten in the unit that the value is shown in.
function axisMaximum(value, step) {
  const unit = step ** Math.floor(Math.log(value) / Math.log(step));
  return unit * ([1, 2, 5, 10, 20, 50, 100, 200, 500].find(n => n * unit >= value) ?? step);
}

// A sample without a value leaves a gap in the line.
function linePath(samples, key, x, y) {
  return samples.map((sample, i) => {
    if (!(key in sample)) return "";
    const point = `${x(sample.time).toFixed(1)} ${y(sample[key]).toFixed(1)}`;
    return i > 0 && key in samples[i - 1] ? `L${point}` : `M${point}h0`;
  }).join("");
}

function drawChart({ id, series, step, format }, samples) {
  const keys = Object.keys(series), latest = samples.at(-1);
  const maximum = axisMaximum(Math.max(1, ...samples.flatMap(s => keys.map(key => s[key] ?? 0))), step);
  const x = time => PLOT.right - (PLOT.right - PLOT.left) * (latest.time - time) / WINDOW_MS;
  const y = value => PLOT.bottom - (PLOT.bottom - PLOT.top) * value / maximum;
  const svg = byId(id).querySelector("svg");
  svg.setAttribute("viewBox", PLOT.viewBox);
  svg.replaceChildren(
    ...[0, maximum / 2, maximum].flatMap(value => [
      shape("line", { x1: PLOT.left, x2: PLOT.right, y1: y(value), y2: y(value) }),
      shape("text", { x: PLOT.left - 6, y: y(value) + 3, "text-anchor": "end" }, format(value)),
    ]),
    shape("text", { x: PLOT.left, y: PLOT.bottom + 14 }, `${WINDOW_MS / 60000} min ago`),
    shape("text", { x: PLOT.right, y: PLOT.bottom + 14, "text-anchor": "end" }, "now"),
    ...keys.map((key, i) => shape("path", { class: `series-${i}`, d: linePath(samples, key, x, y) })));
  byId(id).querySelector("p").replaceChildren(
    ...keys.map((key, i) => element("span", `● ${series[key]} ${format(latest[key])}`, `series-${i}`)));
}

function memberRow(m, leader) {
  const row = element("tr", "", m.id === leader ? "leader" : m.answered ? "" : "down");
  row.classList.toggle("faulty", m.problems.length > 0);
  row.title = m.problems.join("\n");
  const cells = [m.id, m.answered ? m.role : "no answer", m.member_role, m.host ?? UNKNOWN,
    m.zone ?? UNKNOWN, m.address,
    m.version ?? UNKNOWN, count(m.term), count(m.applied), count(m.answered ? m.lag : null),
    bytes(m.missing_bytes), duration(m.sync_us_p99), bytes(m.log_disk_bytes)];
  row.append(...cells.map(text => element("td", text)));
  return row;
}

function lastScrub(m) {
  if (m.scrub_last_finished === null) return UNKNOWN;
  if (!m.scrub_last_finished) return "never";
  const damage = m.scrub_last_repaired + m.scrub_last_unrepaired;
  return `${date(m.scrub_last_finished)}, ` +
    (damage ? `${m.scrub_last_repaired} repaired, ${m.scrub_last_unrepaired} still damaged` : "no damage");
}

function nextScrub(m) {
  if (m.scrub_state === "idle") return m.scrub_due ? date(m.scrub_due) : "not scheduled";
  return m.scrub_state === "-" ? UNKNOWN : `${m.scrub_state}, ${m.scrub_percent} %`;
}

function upkeepCells(m) {
  if (!m.answered) return [m.id, UNKNOWN, UNKNOWN, UNKNOWN, UNKNOWN];
  return [m.id, { on: "on", local: "not needed (unix socket)" }[m.tls] ?? "off", date(m.tls_expires), lastScrub(m),
    nextScrub(m)];
}

// Like setList(), it leaves an unchanged table alone.
function setTable(id, rows) {
  const shown = [...byId(id).rows].map(row => [...row.cells].map(cell => cell.textContent));
  if (JSON.stringify(shown) === JSON.stringify(rows.map(cells => cells.map(String)))) return;
  byId(id).replaceChildren(...rows.map(cells => {
    const row = element("tr", "");
    row.append(...cells.map(text => element("td", text)));
    return row;
  }));
}

function markFaulty(id, faults) {
  faults.forEach((fault, i) => byId(id).rows[i].classList.toggle("faulty", Boolean(fault)));
}

// Leaves an unchanged list alone, so that the reader can select its text.
// A command stands in backticks. A quoted name within it may contain further ones.
function withCommands(text) {
  return text.split(/(?<=^| )`((?:'[^']*'|\\'|[^`'])+)`/).map((part, i) => i % 2 ? element("code", part) : part);
}

// An item is a text, or a list of texts and elements.
function setList(id, items) {
  const rows = byId(id).children, wanted = items.map(() => element("li", ""));
  wanted.forEach((row, i) => row.append(...[items[i]].flat()));
  if (rows.length === wanted.length && wanted.every((row, i) => row.isEqualNode(rows[i]))) return;
  byId(id).replaceChildren(...wanted);
}

function sinceText(finding) {
  return finding?.since ? `, since ${date(finding.since)}${finding.since_is_exact ? "" : " or earlier"}` : "";
}

function drawHealth({ health, problems, warnings = [], findings = [], slow = [], summary = "", ...outlook }) {
  if (byId("summary").textContent !== summary) byId("summary").textContent = summary;
  document.title = `quorumfs: ${health}`;
  if (byId("health").textContent !== health) {
    Object.assign(byId("health"), { textContent: health, className: `badge ${health}` });
  }
  document.querySelector("main").classList.toggle("stale", health === "disconnected");
  setList("problems", problems.map(text => [...withCommands(text), sinceText(findings.find(f => f.text === text))]));
  setList("outlook", [outlook.files_outlook, outlook.repair_outlook].filter(Boolean));
  setList("warnings", warnings.map(withCommands));
  setList("remedies", findings.map(f => [`${f.code} (${f.label}): `, ...withCommands(f.remedy)]));
  setList("slow", slow);
}

function parityLine(p) {
  if (!p?.enabled && !p?.coded_bytes) return "";
  const setting = p.data_columns ? `${p.data_columns}+${p.parity_columns}` : p.enabled ? "on, but unused" : "off";
  const cause = p.obstacle ? `, and waits because ${p.obstacle}` : "";
  const left = p.pending_bytes ? ` ${bytes(p.pending_bytes)} is left to convert${cause}.` : "";
  const scope = p.scope === "volumes" ? " for volumes with --parity" : "";
  return `Parity${scope}: ${setting}. ${bytes(p.coded_bytes)} is coded, which saves ${bytes(p.saved_bytes)} on the disks.${left}`;
}

function copiesLines(c, clusterSurvives, snapshotBytes) {
  const copies = n => n === 0 ? "no reachable copy" : n === 1 ? "1 copy" : `${n} copies`;
  const survives = c.survives ? `the loss of ${c.survives} member${c.survives > 1 ? "s" : ""}` : "no failure";
  const columns = n => n === 0 ? "too few reachable columns" :
    `columns that survive ${n === 1 ? "no loss" : n === 2 ? "1 loss" : `${n - 1} losses`}`;
  const list = (sizes, form) => sizes.flatMap((size, n) => size ? [`${bytes(size)} with ${form(n)}`] : []).reverse();
  const coded = c.volume_columns_by_copies ?? [];
  const amounts = [...list(c.bytes_by_copies.map((size, n) => size - (coded[n] ?? 0)), copies), ...list(coded, columns)];
  const rate = c.move_bytes_per_second ? ` at ${bytes(c.move_bytes_per_second)}/s` : "";
  const caveat = c.survives > clusterSurvives ? ", but the cluster may then stop" : "";
  const total = c.bytes_by_copies.reduce((sum, size) => sum + size, 0);
  const retained = snapshotBytes ? `, including ${bytes(snapshotBytes)} that only snapshots keep` : "";
  return [`Setting: ${c.setting} (${copies(c.copies)}). The data survives ${survives}${caveat}.`,
    total && `${bytes(total)} is stored${retained}: ${amounts.join(", ")}.`,
    c.obstacle ? `Copying is stuck, because ${c.obstacle}.` : c.moving_bytes && `Moving ${bytes(c.moving_bytes)}${rate}.`,
    parityLine(c.parity),
  ].filter(Boolean);
}

function placementOf(m) {
  if (m.state !== "in") return m.state;
  return !m.reachable ? "unreachable" : m.witness ? "witness" : "stores data";
}

function drawCopies(status, leader) {
  const c = status.copies;
  byId("copies").closest("section").hidden = !c;
  if (!c) return;
  setList("copies", copiesLines(c, status.survives, leader?.snapshot_bytes));
  setTable("holders", c.members.map(m => [m.id, placementOf(m), bytes(m.held_bytes), bytes(m.last_copy_bytes)]));
  markFaulty("holders", c.members.map(m => !m.reachable || m.obstacle));
}

function drawDisks(members) {
  const disks = members.flatMap(m => m.disks.map(disk => ({ ...disk, id: m.id })));
  byId("disks").closest("section").hidden = disks.length === 0;
  const space = d => d.size_bytes ? [bytes(d.used_bytes), `${bytes(d.free_bytes)} of ${bytes(d.size_bytes)}`] : [UNKNOWN, UNKNOWN];
  setTable("disks", disks.map(d => [d.id, d.path, d.state, ...space(d)]));
  markFaulty("disks", disks.map(d => d.faulty));
  setList("disk-notes", disks.filter(d => d.note).map(d => `Node ${d.id}, ${d.path}: ${d.note}`));
}

function drawMounts(status, previous) {
  const unmatched = new Set(Object.keys(status.mount_activity));
  const mounts = status.mount_details.map(details => {
    const id = [...unmatched].find(key => status.mount_activity[key].name === details.name);
    unmatched.delete(id);
    return { ...details, version: status.mount_activity[id]?.version, ...mountRates(previous, status, id) };
  });
  const weight = m => m.operations + (m.read_bytes + m.write_bytes) / OPERATION_BYTES || 0;
  const rate = value => scaled(value, 1000, ["", "k", "M"]);
  setTable("mounts", mounts.sort((a, b) => weight(b) - weight(a)).map(m => [m.name, m.mode ?? UNKNOWN, m.version ?? UNKNOWN,
    rate(m.operations), bytes(m.read_bytes), bytes(m.write_bytes), rate(m.recalls), rate(m.waits), date(m.tls_expires)]));
}

function drawStatus(status, previous) {
  const answering = status.members.filter(m => m.answered);
  const leader = answering.find(m => m.id === status.leader);
  drawHealth(status);
  byId("leader").textContent = leader ? leader.host ?? `node ${leader.id}` : "none";
  byId("data").textContent = bytes(leader?.bytes);
  byId("files").textContent = count(leader?.files);
  byId("snapshots").textContent = leader?.snapshots ? `${count(leader.snapshots)} (${bytes(leader.snapshot_bytes)})` : count(leader?.snapshots);
  const pooled = status.copies?.size_bytes > 0;
  byId("free-title").textContent = pooled ? "Free for new files" : "Free on the fullest disk";
  const free = pooled ? leader?.free_bytes ?? status.copies.available_bytes : Math.min(...answering.map(m => m.disk_avail));
  const inSnapshots = leader?.free_snapshot_bytes ? ` (${bytes(leader.free_snapshot_bytes)} in snapshots)` : "";
  byId("free").textContent = bytes(free) + inSnapshots;
  byId("members").replaceChildren(...status.members.sort((a, b) => a.id - b.id).map(m => memberRow(m, status.leader)));
  drawCopies(status, leader);
  drawDisks(status.members);
  setTable("upkeep", status.members.map(upkeepCells));
  markFaulty("upkeep", status.members.map(m => m.scrub_last_unrepaired));
  const services = status.services ?? [];
  const machine = m => `${m.host}: ${m.state}` + (m.state === "failed" ? ` (${m.last_reason})` : "");
  byId("services").closest("section").hidden = services.length === 0;
  setTable("services", services.map(s => [s.name, s.volume, s.state, s.host ?? "", s.machines.map(machine).join(", ")]));
  byId("volumes").closest("section").hidden = status.volumes.length === 0;
  setTable("volumes", status.volumes.map(v => [v.path, bytes(v.bytes), bytes(v.max_bytes), count(v.files), count(v.max_files),
    (v.holder ?? "") + (v.holder_silent ? " (silent)" : "")]));
  drawMounts(status, previous);
}

// ---- polling ----

async function fetchStatus() {
  try {
    return await (await fetch("status.json", { signal: AbortSignal.timeout(TIMEOUT_MS) })).json();
  } catch {
    return null;
  }
}

async function poll(previous, history) {
  const status = await fetchStatus(), time = performance.now();
  const rates = status && previous && status.sampled_ms > previous.sampled_ms ? sampleBetween(previous, status) : {};
  const samples = [...history.filter(sample => time - sample.time <= WINDOW_MS), { ...rates, time }];
  setTimeout(poll, POLL_MS, status, samples);
  if (status) drawStatus(status, previous);
  else drawHealth({ health: "disconnected", problems: ["The server of this page does not answer. The values below are out of date."] });
  for (const chart of CHARTS) drawChart(chart, samples);
}

poll(null, []);
