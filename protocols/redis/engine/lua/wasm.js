// Without a static import, Deno may not install the package.
// deno-lint-ignore no-import-prefix
import "npm:wasmoon-lua5.1@1.18.10/package.json" with { type: "json" };

// Importing bytes needs --unstable-raw-imports, which a program that embeds the sources may lack. It reads the file.
async function read() {
  try {
    return (await import("lua5.1.wasm", { with: { type: "bytes" } })).default;
  } catch {
    return await (await fetch(import.meta.resolve("lua5.1.wasm"))).bytes();
  }
}

/**
 * The bytes of Lua's module, or why they can't be read. Only scripts need them.
 * @type {Uint8Array | Error}
 */
export default await read().catch((error) => error);
