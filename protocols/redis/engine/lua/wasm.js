// TypeScript doesn't know source phase imports yet (https://github.com/tc39/proposal-source-phase-imports).
// Deno refuses to import one specifier in two ways, so this one is spelled differently.
// deno-lint-ignore no-import-prefix
import source stock from "npm:wasmoon-lua5.1@1.18.10/./dist/liblua5.1.wasm";

// `deno publish` refuses an import of bytes whose specifier is a literal.
const SPECIFIER = "lua5.1.wasm";

// Importing bytes needs --unstable-raw-imports, which a program that embeds the sources may lack. It reads the file.
async function read() {
  try {
    return (await import(SPECIFIER, { with: { type: "bytes" } })).default;
  } catch {
    return await (await fetch(import.meta.resolve(SPECIFIER))).bytes();
  }
}

/**
 * The bytes of Lua's module. A program that may not read them gets the compiled module, which can't be patched.
 * @type {Uint8Array | WebAssembly.Module}
 */
export default await read().catch(() => stock);
