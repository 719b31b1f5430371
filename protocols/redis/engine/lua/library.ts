import type { HostFunction, Lua } from "./interpreter.ts";

/** Pushes a table of functions. */
export function pushLibrary(lua: Lua, functions: Readonly<Record<string, HostFunction>>): void {
  lua.pushTable();
  for (const [name, call] of Object.entries(functions)) {
    lua.pushFunction(call);
    lua.setField(-2, name);
  }
}
