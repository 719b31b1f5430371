/** `table[name]` for a name that comes from outside: "constructor" and other inherited names give undefined. */
export function ownValue<T>(table: Readonly<Record<string, T>>, name: string): T | undefined {
  return Object.hasOwn(table, name) ? table[name] : undefined;
}
