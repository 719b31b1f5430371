// luaparse ships no types. Only what this project calls is declared, so a wrong call is a type error and never an `any`.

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
