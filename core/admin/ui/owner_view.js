// @ts-check
/// <reference lib="dom" />
/** The search for the replicas of a key: where its requests run, why they fail, and the nodes that hold it. */
import { ApiError } from "./api.js";
import { byId, element } from "./dom.js";
import { plural } from "./format.js";
import { namer } from "./node_id.js";
import { serves } from "./node_states.js";
import { stateChip } from "./state_chip.js";

/** @import { Api } from "./api.js" */
/** @import { Owner, OwnerBody, TopologyBody } from "../../reports/admin_bodies.ts" */

export class OwnerView {
  #api;
  #onChange;
  #input = /** @type {HTMLInputElement} */ (byId("key"));
  #encoding = /** @type {HTMLSelectElement} */ (byId("key-encoding"));
  #database = /** @type {HTMLInputElement} */ (byId("key-database"));
  #clear = byId("key-clear");
  #result = byId("owner-result");
  #status = byId("owner-status");
  /** @type {Readonly<Record<string, string>> | undefined} */
  #query;
  /** @type {(node: Owner) => string} */
  #nameOf = ({ name }) => name;
  /** Number of the last query; responses to earlier ones are ignored. */
  #queryNumber = 0;
  #answeredNumber = 0;
  /** The response that is shown. An equal one isn't rendered again, which would lose the focus and the selection. */
  #shown = "";

  /**
   * @param {Api} api
   * @param {(ownership: OwnerBody | undefined) => void} onChange called with the owners to highlight in the ring
   */
  constructor(api, onChange) {
    this.#api = api;
    this.#onChange = onChange;
    byId("owner-form").addEventListener("submit", (event) => {
      event.preventDefault();
      if (this.#input.value === "") return this.#reset();
      this.#query = {
        key: this.#input.value,
        ...(this.#encoding.value === "base64" ? { encoding: "base64" } : {}),
        ...(this.#database.value === "" ? {} : { db: this.#database.value }),
      };
      void this.#search(true);
    });
    this.#clear.addEventListener("click", () => {
      this.#input.value = "";
      this.#reset();
      this.#input.focus();
    });
  }

  /**
   * Repeats the query, because the key's primary or home may have changed.
   *
   * @param {TopologyBody} topology
   */
  refresh(topology) {
    this.#nameOf = namer(topology);
    byId("key-database-field").hidden = topology.regions === undefined || topology.protocol === "memcached";
    if (this.#query !== undefined && this.#answeredNumber === this.#queryNumber) void this.#search(false);
  }

  #reset() {
    this.#queryNumber++;
    this.#query = undefined;
    this.#result.replaceChildren();
    this.#status.textContent = "";
    this.#clear.hidden = true;
    this.#onChange(undefined);
  }

  /** @param {boolean} isNew entered by the user: the result is announced to screen readers */
  async #search(isNew) {
    const number = ++this.#queryNumber;
    try {
      const ownership = /** @type {OwnerBody} */ (await this.#api.get("owner", this.#query));
      if (number !== this.#queryNumber) return;
      const text = JSON.stringify(ownership);
      if (text === this.#shown && !isNew) return;
      this.#shown = text;
      this.#show(ownership, isNew);
      this.#onChange(ownership);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (number !== this.#queryNumber || !isNew) return;
      this.#shown = "";
      this.#result.replaceChildren(element("p", { class: "problem" }, `Search failed: ${error.message}`));
      this.#status.textContent = `Search failed: ${error.message}`;
      this.#onChange(undefined);
    } finally {
      this.#answeredNumber = Math.max(this.#answeredNumber, number);
    }
    this.#clear.hidden = false;
  }

  /**
   * @param {OwnerBody} ownership
   * @param {boolean} isNew
   */
  #show(ownership, isNew) {
    const { key, hashed, token, owners, where, why } = ownership;
    const problems = describeProblems(ownership);
    const up = owners.filter((owner) => serves(owner.state)).length;
    const heading = element("p", { class: "owner-heading" }, "Key ", element("code", {}, key), ` has token ${token}`);
    if (hashed !== undefined && hashed !== null && hashed !== key) {
      heading.append(", hashed by its tag ", element("code", {}, hashed));
    }
    heading.append(`. ${plural(owners.length, "replica")}, ${up} up.`);
    const list = element("ul", { class: "owners" });
    for (const owner of owners) {
      const item = element(
        "li",
        {},
        stateChip(owner.state),
        element("strong", {}, this.#nameOf(owner)),
        element("span", { class: "muted" }, `${owner.datacenter} / ${owner.rack}`),
      );
      if (owner.primary) item.append(element("span", { class: "badge" }, "primary"));
      if (typeof owner.read_order === "number") {
        item.append(element("span", { class: "badge" }, `read ${ordinal(owner.read_order)}`));
      }
      list.append(item);
    }
    const reason = element("details", { class: "why" }, element("summary", {}, "Explanation"), why);
    reason.open = this.#result.querySelector("details")?.open ?? false;
    this.#result.replaceChildren(
      ...where === undefined ? [] : [element("p", { class: "owner-where" }, where)],
      ...problems.map((text) => element("p", { class: "owner-problem" }, text)),
      heading,
      list,
      reason,
    );
    if (isNew) {
      const named = owners.map((owner) => `${this.#nameOf(owner)} in ${owner.rack}, ${owner.state}`).join("; ");
      const replicas = `Key ${key} has token ${token}. ${plural(owners.length, "replica")}: ${named}.`;
      this.#status.textContent = [where ?? [], problems, replicas].flat().join(" ");
    }
  }
}

/** @param {OwnerBody} ownership */
function describeProblems({ read_problem: reads, write_problem: writes, remedy }) {
  const kinds = reads === writes ? [["Requests", reads]] : [["Reads", reads], ["Writes", writes]];
  const problems = kinds.flatMap(([kind, problem]) => problem ? [`${kind} fail: ${problem}.`] : []);
  return remedy === undefined ? problems : [...problems, remedy];
}

/** @param {number} number */
function ordinal(number) {
  return `${number}${["th", "st", "nd", "rd"][number % 100 > 10 && number % 100 < 14 ? 0 : number % 10] ?? "th"}`;
}
