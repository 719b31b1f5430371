// `deno publish` refuses an import of bytes whose specifier is a literal.
const SPECIFIER = "lua5.1.wasm";

/**
 * The bytes of Lua's module, or why they can't be imported: a program that embeds the sources may lack
 * --unstable-raw-imports, and needs it only for scripts.
 * @type {Uint8Array | Error}
 */
export default await import(SPECIFIER, { with: { type: "bytes" } }).then((module) => module.default, (error) => error);
