/** Waits that end a test which hangs. They say nothing about speed, so the limit is long enough for a busy machine. */
export const HANG_MS = 60_000;

/** Polls until `condition` holds. Throws after `limitMs`; `what` describes the condition. */
export async function until(
  what: string,
  condition: () => boolean | Promise<boolean>,
  limitMs = HANG_MS,
): Promise<void> {
  const deadline = Date.now() + limitMs;
  while (!await condition()) {
    if (Date.now() > deadline) throw new Error(`timeout: expected that ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

/** Returns the result of `answer`, or throws if it hangs. `what` describes the request. */
export async function answerTo<T>(what: string, answer: Promise<T>): Promise<T> {
  const hang = Promise.withResolvers<never>();
  const timer = setTimeout(() => hang.reject(new Error(`timeout: expected an answer to ${what}`)), HANG_MS);
  try {
    return await Promise.race([answer, hang.promise]);
  } finally {
    clearTimeout(timer);
  }
}
