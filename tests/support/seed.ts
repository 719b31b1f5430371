/**
 * The seed of the property tests, and of the random tests with real servers. It is the same in every run, so that a new failure is caused by a
 * change of the code. To search for more bugs, set `DYNOMITE_TEST_SEED=random`, and `DIFFERENTIAL_SEQUENCES=100` for a
 * longer run. To repeat a failure, set `DYNOMITE_TEST_SEED` to the printed seed.
 */
const variable = "DYNOMITE_TEST_SEED";
// Unit tests also run without any permission.
const mayRead = Deno.permissions.querySync({ name: "env", variable }).state === "granted";
const value = (mayRead ? Deno.env.get(variable) : undefined) ?? "1";

export const seed = value === "random" ? Math.floor(Math.random() * 2 ** 31) : Number(value);
if (!Number.isInteger(seed)) throw new TypeError(`DYNOMITE_TEST_SEED: expected an integer or "random", got "${value}"`);
