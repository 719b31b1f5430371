// Types for the libraries that ship none.
// Only what this project calls is declared, so a wrong call is a type error and never an `any`.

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
