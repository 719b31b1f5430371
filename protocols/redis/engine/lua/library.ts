import type { HostFunction, Lua } from "./interpreter.ts";

/** The functions and constants of a library, by name. */
export type Library = Readonly<Record<string, HostFunction | number | string>>;

/** Pushes a library as a new table. */
export function pushLibrary(lua: Lua, library: Library): void {
  lua.pushTable();
  setFields(lua, library);
}

/** Adds the fields to the table on top. */
export function setFields(lua: Lua, fields: Library): void {
  for (const [name, value] of Object.entries(fields)) {
    if (typeof value === "function") lua.pushFunction(value);
    else if (typeof value === "number") lua.pushNumber(value);
    else lua.pushText(value);
    lua.setField(-2, name);
  }
}
