// @ts-check
/// <reference lib="dom" />
/**
 * The connection to the node: the status in the header, the banner while the node doesn't respond, the form for the
 * admin_token or password.
 */
import { byId, setText } from "./dom.js";
import { span, timeOfDay } from "./format.js";

/** @import { Api, ApiError } from "./api.js" */

export class ConnectionView {
  #status = byId("live");
  #banner = byId("banner");
  #token = byId("token-panel");
  #reason = byId("token-reason");
  /** @type {number | undefined} */
  #respondedAt;
  /** @type {number | undefined} */
  #lostAt;
  #paused = false;
  #hasTried = false;

  /**
   * @param {Api} api
   * @param {() => void} retry called when a token was entered
   */
  constructor(api, retry) {
    const input = /** @type {HTMLInputElement} */ (byId("token"));
    const user = /** @type {HTMLInputElement} */ (byId("user"));
    byId("token-form").addEventListener("submit", (event) => {
      event.preventDefault();
      api.logIn(user.value, input.value);
      input.value = "";
      this.#hasTried = true;
      retry();
    });
    setInterval(() => this.#show(), 1000);
  }

  /** The node responded. */
  responded() {
    this.#respondedAt = Date.now();
    this.#lostAt = undefined;
    this.#show();
  }

  lost() {
    this.#lostAt ??= Date.now();
    this.#show();
  }

  /** @param {boolean} paused the tab is hidden */
  pause(paused) {
    this.#paused = paused;
    this.#show();
  }

  /** @param {ApiError | undefined} error undefined if no token is needed */
  askToken(error) {
    const hadFocus = this.#token.contains(document.activeElement);
    this.#token.hidden = error === undefined;
    if (error !== undefined) {
      setText(this.#reason, `${this.#hasTried ? "That login was refused: " : ""}${error.message}`);
    } else if (hadFocus) byId("main").focus();
  }

  #show() {
    const state = this.#paused
      ? "paused"
      : this.#lostAt !== undefined
      ? "lost"
      : this.#respondedAt === undefined
      ? "waiting"
      : "live";
    this.#status.dataset.state = state;
    setText(this.#status, { paused: "Paused", lost: "Disconnected", waiting: "Connecting", live: "Live" }[state]);
    document.body.classList.toggle("stale", state === "lost");
    this.#banner.hidden = state !== "lost";
    if (state !== "lost" || this.#lostAt === undefined) return;
    const respondedAt = this.#respondedAt;
    setText(byId("banner-text"), `${location.host} is not responding.`);
    setText(
      byId("banner-since"),
      respondedAt === undefined
        ? "Retrying."
        : `Showing data from ${timeOfDay(respondedAt)} (${span((Date.now() - respondedAt) / 1000)} ago). Retrying.`,
    );
  }
}
