/** The version of Deno whose source has been checked, and with which all tests run. */
export const PINNED_DENO = "2.9.10";
