// @ts-check
/// <reference lib="dom" />
/** Requests to the stats port that served this page. */

const TIMEOUT_MS = 8000;
const LOGIN_KEY = "dynomite_login";

/** @typedef {"unreachable" | "token" | "missing" | "refused"} ApiProblem */

export class ApiError extends Error {
  /**
   * @param {ApiProblem} problem `token`: the admin_token or password is missing or wrong; `missing`: the node doesn't know the path
   * @param {string} text of the node, if it responded
   */
  constructor(problem, text) {
    super(text);
    this.name = "ApiError";
    /** @type {ApiProblem} */
    this.problem = problem;
  }
}

export class Api {
  /**
   * Sends these credentials with every request, until the tab is closed.
   *
   * @param {string} user empty for the default user, and for the admin_token
   * @param {string} password or the admin_token
   */
  logIn(user, password) {
    const bytes = new TextEncoder().encode(`${user}:${password}`);
    sessionStorage.setItem(LOGIN_KEY, `Basic ${btoa(String.fromCharCode(...bytes))}`);
  }

  /**
   * @param {string} path relative to the page
   * @param {Readonly<Record<string, string>>} [query]
   * @returns {Promise<unknown>}
   * @throws {ApiError}
   */
  async get(path, query = {}) {
    const authorization = sessionStorage.getItem(LOGIN_KEY);
    const search = new URLSearchParams(query).toString();
    let response;
    try {
      response = await fetch(search === "" ? path : `${path}?${search}`, {
        headers: authorization === null ? {} : { authorization },
        cache: "no-store",
        credentials: "same-origin",
        signal: AbortSignal.timeout(TIMEOUT_MS),
      });
    } catch {
      throw new ApiError("unreachable", "the node is not responding");
    }
    const text = await response.text().catch(() => "");
    if (response.ok) {
      try {
        return JSON.parse(text);
      } catch {
        throw new ApiError("refused", `/${path}: invalid JSON`);
      }
    }
    const reason = text.trim().slice(0, 300);
    if (response.status === 401) throw new ApiError("token", reason);
    throw new ApiError(response.status === 404 ? "missing" : "refused", reason || `status ${response.status}`);
  }
}
