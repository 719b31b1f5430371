// @ts-check
/// <reference lib="deno.worker" />
/**
 * The watchdog's thread. It reports a request that runs for long to the node's peers, and ends a process whose event
 * loop is stuck. watchdog.ts starts it from its text, so it imports only modules of the runtime.
 *
 * It counts its own ticks instead of reading a clock. A stopped process and a suspended machine have no ticks, so their
 * pauses never count.
 *
 * @import { StallReport, WatchdogSettings } from "../../../core/contracts/request_guard.ts"
 * @import { ThreadStart, ThreadUpdate, WatchdogLog } from "./watchdog.ts"
 */

const TICK_MS_MAX = 100;
/** Repeated reports prove that a node which counts as down is stalled, not dead (core/node/stalls/suspects.ts). */
const REPEAT_MS = 500;
/** A process that is killed after one request has added this much memory has probably run out of it. */
const SURGE_BYTES = 256 * 2 ** 20;
/** The limit for a call and for the last line of the log. */
const WAIT_MS = 1_000;
const SHOWN_BYTES_MAX = 64;
const LF = 10;

/** @type {ThreadStart} */
const { memory, mailbox, slot, abortSignal } = await new Promise((resolve) =>
  self.onmessage = ({ data }) => resolve(data)
);
const integers = new Int32Array(memory);
const bytes = new Uint8Array(memory);
/** @type {Partial<ThreadUpdate>} */
let known = {};
let updates = 0;
/** The calls in progress. They need this thread's event loop, which `Atomics.wait` would block. */
let callCount = 0;
await watch();

async function watch() {
  let [sequence, beats, requestMs, stuckMs, reportAtMs, rssBefore] = [0, 0, 0, 0, 0, 0];
  /** @type {StallReport | undefined} */
  let stall;
  for (;;) {
    const tickMs = Math.min(TICK_MS_MAX, (known.settings?.reportMs ?? Infinity) / 3);
    if (callCount > 0) await sleep(tickMs);
    else Atomics.wait(integers, slot.updates, Atomics.load(integers, slot.updates), tickMs);
    readMailbox();
    if (known.isClosed) return;
    const [lastSequence, lastBeats] = [sequence, beats];
    [sequence, beats] = [Atomics.load(integers, slot.sequence), Atomics.load(integers, slot.beats)];
    const { settings, log } = known;
    stuckMs = settings && beats === lastBeats ? stuckMs + tickMs : 0;
    requestMs = sequence === lastSequence && (sequence & 1) === 1 ? requestMs + tickMs : 0;
    if (requestMs === 0) {
      if (stall) void tell({ ...stall, state: "ended" });
      [stall, reportAtMs, rssBefore] = [undefined, 0, 0];
    }
    if (settings === undefined) continue;
    if (Atomics.load(integers, slot.isCrashing) === 1) {
      await tell(Object.assign(stall ?? readSlot(settings), { state: "crashed", ms: requestMs }));
      Atomics.store(integers, slot.isCrashing, 0);
      return void Atomics.notify(integers, slot.isCrashing);
    }
    const rss = requestMs === 0 ? 0 : Deno.memoryUsage().rss;
    const hasSurged = rss - (rssBefore ||= rss) >= SURGE_BYTES;
    const isFirstSurge = hasSurged && stall?.isFatal !== true;
    if (isFirstSurge || requestMs >= Math.max(reportAtMs, settings.reportMs - 1)) {
      // A transaction's subject changes with its command, so the memory is read each time.
      const { subject } = readSlot(settings);
      stall = Object.assign(stall ?? readSlot(settings), { subject, ms: requestMs });
      void tell(isFirstSurge ? Object.assign(stall, { isFatal: true }) : stall);
      reportAtMs = requestMs + REPEAT_MS;
    }
    if (log && settings.exitMs > 0 && stuckMs >= settings.exitMs) return await exit(stuckMs, stall, log);
  }
}

/** An update that is being written is read at the next tick. */
function readMailbox() {
  const count = Atomics.load(integers, slot.updates);
  if (count === updates || (count & 1) === 1) return;
  const text = new Uint8Array(mailbox);
  const line = text.slice(0, text.indexOf(LF));
  if (count !== Atomics.load(integers, slot.updates)) return;
  [known, updates] = [JSON.parse(new TextDecoder().decode(line)), count];
  if (known.settings && known.report) void tell({ ...known.report, address: known.settings.address });
}

/**
 * @param {WatchdogSettings} settings
 * @returns {StallReport}
 */
function readSlot({ address }) {
  const subject = readWords(slot.subjectOffset, Atomics.load(integers, slot.end));
  const [client = ""] = readWords(slot.clientOffset, slot.clientOffset + 1);
  return { stall: crypto.randomUUID(), address, state: "running", isFatal: false, subject, ms: 0, client };
}
/** @type {(start: number, end: number) => string[]} */
function readWords(start, end) {
  const words = [];
  for (let offset = start; offset < end; offset += 1 + (bytes[offset] ?? 0)) {
    words.push(String.fromCharCode(...bytes.subarray(offset + 1, offset + 1 + (bytes[offset] ?? 0))));
  }
  return words;
}

/**
 * Sends a report to all peers. If the node of the request's client names it, the others are told that too.
 *
 * @param {StallReport} report
 */
async function tell(report) {
  if (report.subject.length === 0) return;
  const callAll = () => (known.settings?.peers ?? []).map((peer) => call(peer, { ...report }));
  callCount++;
  await Promise.all(
    callAll().map(async (answer) => {
      const client = await answer;
      if (!client || report.client) return;
      Object.assign(report, { client });
      await Promise.all(callAll());
    }),
  );
  callCount--;
}

/**
 * Makes a call of the join protocol (conf/setup/join/peer_port.ts). Returns the client that the peer names. A peer that
 * fails is skipped.
 *
 * @type {(peer: string, report: StallReport) => Promise<string | undefined>}
 */
async function call(peer, report) {
  const { certificate, key, authorities } = known.identity ?? {};
  if (authorities === undefined) return undefined;
  const [net, tls, { X509Certificate }] = await Promise.all([
    import("node:net"),
    import("node:tls"),
    import("node:crypto"),
  ]);
  const accepted = authorities.split(/(?=-----BEGIN)/).map((text) => new X509Certificate(text));
  const colon = peer.lastIndexOf(":");
  const port = Number(peer.slice(colon + 1)) + (known.proxyOffset ?? 0);
  const socket = net.connect({ host: peer.slice(0, colon).replace(/^\[|\]$/g, ""), port, noDelay: true });
  /** @type {import("node:tls").TLSSocket | undefined} */
  let secured;
  /** @type {Promise<string>} */
  const line = new Promise((resolve, reject) => {
    socket.on("error", reject).on("close", reject).write("J", () => {
      let received = "";
      const options = { socket, cert: certificate, key, rejectUnauthorized: false, servername: "" };
      const stream = secured = tls.connect({ ...options, minVersion: "TLSv1.3" }, () => {
        // The peer has proved that it has the key of its certificate, which must be the key of a secret.
        const presented = stream.getPeerX509Certificate();
        if (!presented || !accepted.some((one) => keyOf(one) === keyOf(presented))) return reject();
        stream.write(`${JSON.stringify({ type: "stall", id: report.stall, ...report })}\n`);
      });
      stream.on("error", reject).on("close", reject).setEncoding("utf8").on("data", (text) => {
        if ((received += text).endsWith("\n")) resolve(received);
      });
    });
  });
  const client = await within(line.then((text) => JSON.parse(text).client));
  secured?.destroy();
  socket.destroy();
  return client;
}

/** @param {import("node:crypto").X509Certificate} certificate */
function keyOf({ publicKey }) {
  return publicKey.export({ type: "spki", format: "pem" });
}

/** @type {(ms: number, stall: StallReport | undefined, log: WatchdogLog) => Promise<void>} */
async function exit(ms, stall, { format, path }) {
  const [name, ...words] = stall?.subject ?? [];
  const shown = words.slice(0, 2).map((word) => {
    const text = new TextDecoder().decode(Uint8Array.from(word.slice(0, SHOWN_BYTES_MAX), (one) => one.charCodeAt(0)));
    return JSON.stringify(text).replace(/[\p{Cc}\p{Cf}\u2028\u2029]/gu, "?");
  });
  const place = name === undefined ? "outside any request" : `in ${[name.toUpperCase(), ...shown].join(" ")}`;
  const by = stall?.client ? ` (by ${stall.client})` : "";
  const text = `stuck for ${Math.round(ms / 1000)} s ${place}${by}; exiting, because watchdog_timeout has passed`;
  const now = new Date();
  const local = new Date(now.getTime() - now.getTimezoneOffset() * 60_000).toISOString();
  const line = new TextEncoder().encode(`${
    {
      text: `[${local.slice(0, 10)} ${local.slice(11, 23)}] error: ${text}`,
      json: JSON.stringify({ time: now.toISOString(), level: "error", category: "dynomite", message: text }),
      worker: JSON.stringify({ name: "log", value: { severity: "error", message: "{text}", fields: { text } } }),
    }[format]
  }\n`);
  const stream = format === "worker" ? Deno.stdout : Deno.stderr;
  await within(path === undefined ? stream.write(line).then(() => {}) : Deno.writeFile(path, line, { append: true }));
  if (stall) await tell({ ...stall, isFatal: true });
  // `Deno.exit` would end only this thread.
  Deno.kill(Deno.pid, Deno.pid === 1 ? abortSignal : "SIGKILL");
}

/**
 * Resolves with undefined if `promise` fails, or takes longer than `WAIT_MS`.
 *
 * @template T
 * @param {Promise<T>} promise
 */
function within(promise) {
  return Promise.race([promise.catch(() => undefined), sleep(WAIT_MS)]);
}
/** @type {(ms: number) => Promise<undefined>} */
function sleep(ms) {
  return new Promise((resolve) => setTimeout(() => resolve(undefined), ms));
}
