// Types for the std modules that deno.json maps to an npm redistribution, which ships none.
// Only what this project calls is declared, so a wrong call is a type error and never an `any`.

declare module "@std/yaml" {
  /**
   * Parses one YAML document. `schema: "failsafe"` keeps every scalar the text that was written. Throws `SyntaxError`.
   */
  export function parse(
    text: string,
    options?: { schema?: "failsafe" | "core" | "json" | "default"; allowDuplicateKeys?: boolean },
  ): unknown;
  export function parseAll(text: string, options?: { schema?: "failsafe" | "core" | "json" | "default" }): unknown;
}

declare module "@std/cli/parse-args" {
  export interface ParseOptions {
    alias?: Record<string, string | readonly string[]>;
    boolean?: readonly string[];
    string?: readonly string[];
    collect?: readonly string[];
    default?: Record<string, unknown>;
    stopEarly?: boolean;
    "--"?: boolean;
    unknown?: (arg: string, key?: string, value?: unknown) => unknown;
  }
  export function parseArgs(
    args: readonly string[],
    options?: ParseOptions,
  ): { _: (string | number)[] } & Record<string, unknown>;
}

declare module "@std/assert" {
  export class AssertionError extends Error {}
  export function assert(condition: unknown, message?: string): asserts condition;
  export function assertEquals<T>(actual: T, expected: T, message?: string): void;
  export function assertNotEquals<T>(actual: T, expected: T, message?: string): void;
  export function assertStrictEquals<T>(actual: unknown, expected: T, message?: string): asserts actual is T;
  export function assertAlmostEquals(actual: number, expected: number, tolerance?: number, message?: string): void;
  export function assertGreater<T>(actual: T, expected: T, message?: string): void;
  export function assertLess<T>(actual: T, expected: T, message?: string): void;
  export function assertLessOrEqual<T>(actual: T, expected: T, message?: string): void;
  export function assertMatch(actual: string, expected: RegExp, message?: string): void;
  export function assertStringIncludes(actual: string, expected: string, message?: string): void;
  export function assertThrows<E extends Error = Error>(
    fn: () => unknown,
    // deno-lint-ignore no-explicit-any
    errorClass?: new (...args: any[]) => E,
    messageIncludes?: string,
    message?: string,
  ): E;
  export function assertRejects<E extends Error = Error>(
    fn: () => PromiseLike<unknown>,
    // deno-lint-ignore no-explicit-any
    errorClass?: new (...args: any[]) => E,
    messageIncludes?: string,
    message?: string,
  ): Promise<E>;
  export function fail(message?: string): never;
  export function unreachable(message?: string): never;
}

declare module "node-forge" {
  /** A node of an ASN.1 structure. */
  export interface Asn1 {
    readonly type: number;
  }
  interface ByteBuffer {
    /** One character for each byte. */
    getBytes(): string;
  }
  interface Extension {
    readonly name: string;
    readonly [field: string]: unknown;
  }
  interface Certificate {
    readonly subject: unknown;
    readonly extensions: unknown;
    setSubject(attributes: readonly { readonly name: string; readonly value: string }[]): void;
    setExtensions(extensions: readonly Extension[]): void;
  }
  const forge: {
    readonly asn1: {
      readonly Class: Readonly<Record<"UNIVERSAL" | "CONTEXT_SPECIFIC", number>>;
      readonly Type: Readonly<
        Record<"SEQUENCE" | "INTEGER" | "OID" | "BITSTRING" | "UTCTIME" | "GENERALIZEDTIME", number>
      >;
      create(type: number, tag: number, constructed: boolean, value: string | readonly Asn1[]): Asn1;
      fromDer(bytes: string): Asn1;
      toDer(structure: Asn1): ByteBuffer;
      oidToDer(id: string): ByteBuffer;
      dateToUtcTime(date: Date): string;
      dateToGeneralizedTime(date: Date): string;
    };
    readonly pki: {
      createCertificate(): Certificate;
      distinguishedNameToAsn1(name: unknown): Asn1;
      certificateExtensionsToAsn1(extensions: unknown): Asn1;
    };
  };
  export default forge;
}

declare module "luaparse" {
  /** A node of the syntax tree. It has only the fields of its type. */
  export interface Node extends
    Readonly<Record<"type" | "name" | "operator" | "indexer", string>>,
    Readonly<
      Record<"base" | "key" | "index" | "identifier" | "left" | "right" | "argument" | "variable" | "expression", Node>
    >,
    Readonly<
      Record<"arguments" | "variables" | "init" | "parameters" | "body" | "iterators" | "fields", readonly Node[]>
    > {
    readonly value: Node | string | number;
    readonly isLocal?: boolean;
    readonly range: readonly [start: number, end: number];
  }
  const luaparse: {
    parse(
      code: string,
      options: { comments?: boolean; ranges?: boolean; scope?: boolean; encodingMode: string },
    ): Node;
  };
  export default luaparse;
}
