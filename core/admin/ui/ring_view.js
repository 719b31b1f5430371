// @ts-check
/// <reference lib="dom" />
/**
 * The ring of each datacenter. Each rack is a full circle, because it holds a full copy of the data, divided into the
 * ranges of its nodes. A key is a radial line, which crosses its owner in every rack.
 *
 * Screen readers get one image with a summary. The table of nodes has the same data.
 */
import { byId, element, setText, svgElement } from "./dom.js";
import { percent, plural } from "./format.js";
import { machineStates } from "./machines.js";
import { namer, nodeId } from "./node_id.js";
import { lookOf, serves } from "./node_states.js";
import { stateChip } from "./state_chip.js";
import {
  angleOf,
  arcsOf,
  bandPath,
  besideTop,
  coverage,
  mergeArcs,
  movingArcs,
  pointAt,
  textPath,
} from "./ring_geometry.js";

/** @import { OwnerBody, RingDatacenter, RingNode, RingRack, TopologyBody } from "../../reports/admin_bodies.ts" */
/** @import { Arc } from "./ring_geometry.js" */

/** Dimensions in SVG units. */
const OUTER = 200;
const INNER = 84;
const BAND_MAX = 42;
const EDGE = 228;
const SIDE = 246;
/** More arcs in a rack would be invisible. */
const ARCS_MAX = 720;
/** Approximate width of a character. */
const CHARACTER = 6.1;
/** Thinner racks have no text. */
const TEXT_BAND_MIN = 15;

export class RingView {
  #frame;
  #select;
  /** @type {TopologyBody | undefined} */
  #topology;
  /** @type {OwnerBody | undefined} */
  #ownership;
  /** @type {string | undefined} */
  #selected;
  /** @type {Map<string, SVGElement[]>} */
  #arcs = new Map();
  #shapes = 0;
  /** @type {(node: RingNode) => string} */
  #nameOf = ({ name }) => name;

  /**
   * @param {HTMLElement} frame
   * @param {(id: string) => void} select called when a node is selected
   */
  constructor(frame, select) {
    this.#frame = frame;
    this.#select = select;
    frame.addEventListener("click", (event) => {
      const id = event.target instanceof Element
        ? event.target.closest("[data-node]")?.getAttribute("data-node")
        : null;
      if (id) this.#select(id);
    });
  }

  /** @param {TopologyBody} topology */
  show(topology) {
    this.#topology = topology;
    this.#nameOf = namer(topology);
    this.#render();
  }

  /** @param {OwnerBody | undefined} ownership of the key whose owners are highlighted */
  showOwners(ownership) {
    this.#ownership = ownership;
    this.#render();
  }

  /** @param {string | undefined} id */
  mark(id) {
    this.#selected = id;
    for (const [node, arcs] of this.#arcs) {
      for (const arc of arcs) arc.classList.toggle("selected", node === id);
    }
    this.#describe(id);
  }

  /** @param {string | undefined} id */
  #describe(id) {
    const line = byId("ring-selected");
    for (const datacenter of this.#topology?.datacenters ?? []) {
      for (const rack of datacenter.racks) {
        const node = rack.nodes.find((node) => nodeId(datacenter.name, rack.name, node) === id);
        if (node === undefined) continue;
        const texts = [`${datacenter.name} / ${rack.name}`, `owns ${percent(node.ownership_percent)}`, tokensOf(node)];
        const name = element("strong", {}, this.#nameOf(node));
        line.replaceChildren(stateChip(node.state), name, ...texts.map((text) => element("span", {}, text)));
        return;
      }
    }
    setText(line, "Select a node in the ring for details.");
  }

  #render() {
    const topology = this.#topology;
    if (topology === undefined) return;
    this.#arcs = new Map();
    this.#shapes = 0;
    const owners = this.#ownership &&
      new Set(this.#ownership.owners.map((owner) => nodeId(owner.datacenter, owner.rack, owner)));
    this.#frame.replaceChildren(...topology.datacenters.map((datacenter) => this.#datacenter(datacenter, owners)));
    this.mark(this.#selected);
  }

  /**
   * @param {RingDatacenter} datacenter
   * @param {Set<string> | undefined} owners
   */
  #datacenter(datacenter, owners) {
    const nodes = machineStates(datacenter.racks.flatMap((rack) => rack.nodes));
    const up = nodes.filter(serves).length;
    const { total, min } = coverage(datacenter);
    const copies = `${min} of ${total} ${total === 1 ? "replica" : "replicas"} up`;
    const tone = up === nodes.length ? "" : min === 0 ? "bad" : "busy";
    const size = `${plural(datacenter.racks.length, "rack")}, ${plural(nodes.length, "node")}`;
    const svg = svgElement("svg", {
      viewBox: `${-SIDE} ${-EDGE} ${2 * SIDE} ${2 * EDGE}`,
      role: "img",
      class: owners === undefined ? "ring" : "ring has-owners",
      "aria-label": `Ring of datacenter ${datacenter.name}: ${size}, ${up} serving; ` +
        `each key has at least ${copies}. The table of nodes below has the same data.`,
    });
    svg.append(hatch(), scale());
    const band = Math.min(BAND_MAX, (OUTER - INNER) / Math.max(1, datacenter.racks.length));
    /** @type {Node[]} */
    const tags = [];
    datacenter.racks.forEach((rack, i) => {
      const outer = OUTER - i * band;
      const tag = band >= TEXT_BAND_MIN ? rackTag(rack.name, outer - band / 2) : undefined;
      svg.append(this.#rack(datacenter, rack, outer - band + 2, outer, tag?.width ?? 0, owners));
      if (tag !== undefined) tags.push(tag.shape);
    });
    svg.append(...tags);
    if (this.#ownership !== undefined) {
      svg.append(keyLine(angleOf(this.#ownership.token), OUTER - band * datacenter.racks.length));
    }
    svg.append(
      svgElement("text", { class: "ring-name", y: -12 }, shortened(datacenter.name, 16)),
      svgElement(
        "text",
        { class: `ring-status ${tone}`, y: 10 },
        `${up} of ${nodes.length} up`,
      ),
      svgElement("text", { class: `ring-status ${tone}`, y: 28 }, copies),
    );
    if (svg.querySelector(".move")) {
      svg.append(svgElement("text", { class: "ring-status moving", y: 46 }, "keys are moving"));
    }
    return element("div", { class: "ring-frame" }, svg);
  }

  /**
   * @param {RingDatacenter} datacenter
   * @param {RingRack} rack
   * @param {number} inner
   * @param {number} outer
   * @param {number} tagWidth
   * @param {Set<string> | undefined} owners
   */
  #rack(datacenter, rack, inner, outer, tagWidth, owners) {
    const group = svgElement("g");
    const arcs = mergeArcs(arcsOf(rack), ARCS_MAX);
    const middle = (inner + outer) / 2;
    const topHalf = tagWidth / 2 / (2 * Math.PI * middle);
    for (const arc of arcs) {
      const id = nodeId(datacenter.name, rack.name, arc.node);
      const { tone } = lookOf(arc.node.state);
      // Neighbors have different shades, including the last and the first arc.
      const shade = arcs.length % 2 === 1 && arc.index === arcs.length - 1 && arcs.length > 1 ? 2 : arc.index % 2;
      const shape = svgElement(
        "g",
        { class: `arc ${tone} shade-${shade}${owners?.has(id) ? " owner" : ""}`, "data-node": id },
        svgElement("title", {}, tooltipOf(arc.node, this.#nameOf(arc.node), rack.name)),
      );
      const path = bandPath(arc.start, arc.end, inner, outer, arcs.length > 180 ? 0.4 : arcs.length > 40 ? 1 : 2);
      shape.append(svgElement("path", { class: "band", d: path }));
      if (tone !== "good") shape.append(svgElement("path", { class: "hatch", d: path }));
      const text = this.#label(arc, middle, outer - inner, topHalf);
      if (text !== undefined) shape.append(...text);
      else shape.classList.add("bare");
      group.append(shape);
      this.#arcs.set(id, [...this.#arcs.get(id) ?? [], shape]);
    }
    for (const { start, end, node } of movingArcs(rack).slice(0, ARCS_MAX)) {
      const title = svgElement(
        "title",
        {},
        `${percent(100 * (end - start))} of the keys move to ${this.#nameOf(node)}`,
      );
      group.append(svgElement("path", { class: "move", d: bandPath(start, end, outer - 7, outer, 2) }, title));
    }
    return group;
  }

  /**
   * The node's name along its arc, if there is room.
   *
   * @param {Arc} arc
   * @param {number} radius
   * @param {number} thickness
   * @param {number} topHalf half the width of the rack's name, as a fraction of the circle
   */
  #label({ start, end, node }, radius, thickness, topHalf) {
    if (thickness < TEXT_BAND_MIN - 2) return undefined;
    const [from, to] = besideTop(start, end, topHalf);
    const length = (to - from) * 2 * Math.PI * radius - 10;
    const name = this.#nameOf(node);
    const texts = serves(node.state)
      ? [node.self ? `${name} (this node)` : name, name]
      : [`${name} ${node.state}`, node.state, name];
    const text = texts.find((candidate) => candidate.length * CHARACTER <= length);
    if (text === undefined) return undefined;
    const id = `arc-text-${this.#frame.id}-${this.#shapes++}-${this.#arcs.size}`;
    const along = svgElement("textPath", { href: `#${id}`, startOffset: "50%" }, text);
    return [
      svgElement("path", { id, class: "guide", d: textPath(from, to, radius) }),
      svgElement("text", { class: "arc-text", dy: "0.35em" }, along),
    ];
  }
}

/**
 * @param {RingNode} node
 * @param {string} name
 * @param {string} rack
 */
function tooltipOf(node, name, rack) {
  return `${name} in ${rack}\n${node.state}: ${lookOf(node.state).meaning}\n` +
    (node.problem ? `${node.problem}\n` : "") +
    `owns ${percent(node.ownership_percent)} of its rack\n${tokensOf(node)}`;
}

/** @param {RingNode} node */
function tokensOf({ tokens }) {
  const some = tokens.length > 4 ? `${tokens.slice(0, 4).join(", ")} and ${tokens.length - 4} more` : tokens.join(", ");
  return `token${tokens.length === 1 ? "" : "s"} ${some}`;
}

/**
 * @param {string} text
 * @param {number} length
 */
function shortened(text, length) {
  return text.length <= length ? text : `${text.slice(0, length - 1)}…`;
}

/** Stripes that mark nodes that aren't serving, for users who can't distinguish red and green. */
function hatch() {
  const pattern = svgElement(
    "pattern",
    { id: "hatch", width: 6, height: 6, patternUnits: "userSpaceOnUse", patternTransform: "rotate(45)" },
    svgElement("rect", { class: "stripe", width: 2, height: 6 }),
  );
  return svgElement("defs", {}, pattern);
}

/** Marks at the quarters of the token range. */
function scale() {
  const group = svgElement("g", { class: "scale" });
  ["0", "2³⁰", "2³¹", "3·2³⁰"].forEach((name, i) => {
    const [from, to] = [pointAt(i / 4, OUTER + 3), pointAt(i / 4, OUTER + 8)];
    const at = pointAt(i / 4, OUTER + (i % 2 === 0 ? 17 : 11));
    group.append(
      svgElement("line", { x1: from.x, y1: from.y, x2: to.x, y2: to.y }),
      svgElement("text", { x: at.x, y: at.y, dy: "0.35em", class: ["", "after", "", "before"][i] ?? "" }, name),
    );
  });
  return group;
}

/**
 * The name of a rack, at the top of its circle.
 *
 * @param {string} name
 * @param {number} radius
 */
function rackTag(name, radius) {
  const text = shortened(name, 14);
  const width = text.length * CHARACTER + 14;
  const shape = svgElement(
    "g",
    { class: "rack-tag", transform: `translate(0 ${-radius})` },
    svgElement("rect", { x: -width / 2, y: -8.5, width, height: 17, rx: 8.5 }),
    svgElement("text", { dy: "0.35em" }, text),
  );
  return { shape, width: width + 8 };
}

/**
 * The position of a key, across all racks.
 *
 * @param {number} angle
 * @param {number} inner
 */
function keyLine(angle, inner) {
  const [from, to] = [pointAt(angle, inner - 6), pointAt(angle, OUTER + 6)];
  return svgElement(
    "g",
    { class: "key-line" },
    svgElement("line", { x1: from.x, y1: from.y, x2: to.x, y2: to.y }),
    svgElement("circle", { cx: to.x, cy: to.y, r: 5 }),
  );
}
