/** Responses of the stats port. */

/** C Dynomite's body for a command that has succeeded. */
export const OK = "OK\r\n";

/** One value per line, because tools written for C Dynomite read the lines. */
export function json(value: unknown): Response {
  const headers = { "content-type": "application/json; charset=utf-8" };
  return new Response(`${JSON.stringify(value, null, 1)}\n`, { headers });
}

export function text(body: string, status = 200, headers: Record<string, string> = {}): Response {
  return new Response(body, { status, headers: { "content-type": "text/plain; charset=utf-8", ...headers } });
}

/** Status 400: `timeout factor: expected an integer from 1 to 10, got "x"`. */
export function badValue(name: string, value: string, expected: string): Response {
  return text(`${name}: expected ${expected}, got ${JSON.stringify(value)}\n`, 400);
}

/** `OK`, or the problem with this status. */
export function okUnless(problem: string | undefined, status: 409 | 503): Response {
  return problem === undefined ? text(OK) : text(`${problem}\n`, status);
}

/** Parses an argument of a request. Returns the response for an invalid one. */
export function parseInteger(name: string, value: string, min: number, max: number): number | Response {
  const number = /^\d+$/.test(value) ? Number(value) : NaN;
  return number >= min && number <= max ? number : badValue(name, value, `an integer from ${min} to ${max}`);
}
